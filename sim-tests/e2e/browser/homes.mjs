// Two Chromiums, each behind a NAT, pass a picture on a shop's page: `node homes.mjs PROGRAMS`, which `make homes` does.
//
//   Ann 192.168.1.2 ── router 203.0.113.11 ──┐
//                                            ├── hub 203.0.113.1, shop 203.0.113.2
//   Ben 192.168.2.2 ── router 203.0.113.12 ──┘
//
// All of it is inside a new network namespace, which has no link to this machine's network and ends with this process.
import assert from 'node:assert/strict';
import { execFileSync, spawn, spawnSync } from 'node:child_process';
import { once } from 'node:events';
import { readlinkSync } from 'node:fs';
import { writeFile } from 'node:fs/promises';
import { join } from 'node:path';
import { CHROMIUM, launch } from './chromium.mjs';
import { isServedByReaders, sharer, withShop } from './shop.mjs';

const [HUB, SHOP] = ['203.0.113.1', '203.0.113.2'];
const [programs, outside] = process.argv.slice(2);
const network = readlinkSync('/proc/self/ns/net');
if (!outside) {
  const asRoot = process.getuid() === 0 ? [] : ['--user', '--map-root-user'];
  const { status } = spawnSync('unshare', [...asRoot, '--net', ...process.argv, network], { stdio: 'inherit' });
  process.exit(status ?? 1);
}
assert.ok(outside.startsWith('net:') && outside !== network, 'it takes one argument, and makes its own namespace');

const env = { ...process.env, PATH: `${process.env.PATH}:/usr/sbin:/sbin` };
const run = (pid, script) => execFileSync('nsenter', ['--target', String(pid), '--net', 'sh', '-ec', script], { env, stdio: 'inherit' });

/** A further namespace, which lasts while its process has an input. */
async function machine() {
  const holder = spawn('unshare', ['--net', 'sh', '-c', 'echo; exec cat'], { stdio: ['pipe', 'pipe', 'inherit'] });
  await once(holder.stdout, 'data');
  holder.stdout.destroy();
  holder.unref();
  holder.stdin.unref();
  return holder.pid;
}

/** As home routers do, it translates addresses, and drops what nobody inside has asked for. Resolves with the machine behind it. */
async function home(number) {
  const [router, laptop] = [await machine(), await machine()];
  run(process.pid, `ip link add name home${number} type veth peer name wan netns ${router}; ip link set home${number} master internet up`);
  run(router, `ip link add name lan type veth peer name eth0 netns ${laptop}
    ip address add 203.0.113.1${number}/24 dev wan; ip link set wan up
    ip address add 192.168.${number}.1/24 dev lan; ip link set lan up
    echo 1 >/proc/sys/net/ipv4/ip_forward
    nft 'table ip home {
      chain translate { type nat hook postrouting priority srcnat; oifname "wan" masquerade; }
      chain unasked { type filter hook prerouting priority filter; iifname "wan" ct state != { established, related } drop; }
    }'`);
  run(laptop, `ip link set lo up; ip address add 192.168.${number}.2/24 dev eth0; ip link set eth0 up; ip route add default via 192.168.${number}.1`);
  return laptop;
}

const passes = async (laptops, flags, tries) => {
  let hasPassed;
  await withShop({ programs, ports: [8080, 9080, 9090, 8000], hubHost: HUB, shopHost: SHOP, flags: ['--insecure-plaintext', ...flags] }, async (shop) => {
    const browsers = [];
    try {
      for (const pid of laptops) {
        const program = join(shop.folder, `chromium-${pid}`);
        await writeFile(program, `#!/bin/sh\nexec nsenter --target ${pid} --net '${CHROMIUM}' "$@"\n`, { mode: 0o755 });
        // In place of a certificate.
        browsers.push(await launch([`--unsafely-treat-insecure-origin-as-secure=${shop.origin}`], program));
      }
      const ann = await sharer(browsers[0], []);
      const page = shop.serve('/', shop.markup().replace(' async', ' data-wait-ms="2500" async'));
      await ann.sees(page);
      hasPassed = await isServedByReaders(() => sharer(browsers[1], []), page, tries);
    } finally {
      await Promise.all(browsers.map((browser) => browser.close()));
    }
  });
  return hasPassed;
};

run(process.pid, `ip link set lo up; ip link add name internet type bridge; ip link set internet up
  ip address add ${HUB}/24 dev internet; ip address add ${SHOP}/24 dev internet`);
const laptops = [await home(1), await home(2)];
assert.equal(await passes(laptops, [], 2), false, 'the routers must keep browsers apart that have no STUN server');
console.log('Without STUN, Ben gets the picture from the hub.');
assert.equal(await passes(laptops, ['--assist-ice-servers', 'self']), true, 'Ben got the picture from the hub each time');
console.log("With the hub's STUN, he gets it from Ann, through both NATs.");
