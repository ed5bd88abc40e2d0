// The dashboard works under a path of a website, with nginx and the recipe of the manual.
import assert from 'node:assert/strict';
import { execFileSync, spawn } from 'node:child_process';
import { once } from 'node:events';
import { readFileSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { setTimeout as sleep } from 'node:timers/promises';

const MANUAL = new URL('../../../docs/operators/dashboard.md', import.meta.url);

/**
 * @param {string} folder
 * @param {string} address
 * @param {string} dashboard
 */
function startNginx(folder, address, dashboard) {
  const recipe = readFileSync(MANUAL, 'utf8').split('```nginx')[1].split('```')[0].replace('127.0.0.1:9180', dashboard);
  const key = ['-newkey', 'ec', '-pkeyopt', 'ec_paramgen_curve:P-256', '-nodes', '-keyout', 'shop.key'];
  execFileSync('openssl', ['req', '-x509', ...key, '-subj', '/CN=shop', '-out', 'shop.pem'], { cwd: folder, stdio: 'ignore' });
  const temporary = ['client_body', 'proxy', 'fastcgi', 'uwsgi', 'scgi'].map((kind) => `${kind}_temp_path nginx-${kind};`).join(' ');
  writeFileSync(join(folder, 'nginx.conf'), `
    daemon off; master_process off; pid nginx.pid; events {}
    http {
      access_log off; ${temporary}
      server {
        listen ${address} ssl; ssl_certificate shop.pem; ssl_certificate_key shop.key;
        ${recipe}
        location / { return 404; }
      }
    }`);
  return spawn('/usr/sbin/nginx', ['-p', folder, '-c', 'nginx.conf', '-e', 'stderr'], { stdio: 'inherit' });
}

/**
 * @param {import('playwright-core').Browser} browser
 * @param {import('./dashboard_server.mjs').Server} server
 */
export async function worksBehindNginx(browser, server) {
  const link = new URL(/http\S+/.exec(server.hubctl('dashboard'))?.[0] ?? '');
  const address = server.freeAddress();
  const home = `https://${address}/admin/`;
  const nginx = startNginx(server.folder, address, link.host);
  const context = await browser.newContext({ ignoreHTTPSErrors: true });
  context.setDefaultTimeout(90_000);
  try {
    while (!await context.request.get(`${home}healthz`).catch(() => null)) {
      assert.equal(nginx.exitCode, null);
      await sleep(50);
    }
    for (const path of ['metrics', 'readyz']) {
      assert.equal((await context.request.get(home + path)).status(), 403, `${path} needs no login, so the proxy must not publish it`);
    }
    const page = await context.newPage();
    /** @type {string[]} */
    const strays = [];
    page.on('request', (request) => request.url().startsWith(home) || strays.push(request.url()));
    const isIn = () => page.locator('#figures').filter({ hasText: '1 site' }).waitFor();

    await page.goto(`${home}login${link.hash}`, { waitUntil: 'commit' });
    await isIn();
    const [cookie] = await context.cookies();
    assert.deepEqual([cookie.secure, cookie.path], [true, '/admin']);

    const elsewhere = 'https://elsewhere.example/';
    await page.route(elsewhere, (route) => route.fulfill({ contentType: 'text/html', body: `<a href="${home}">Dashboard</a>` }));
    await page.goto(elsewhere);
    await page.getByRole('link').click();
    await isIn();

    await page.getByRole('button', { name: 'Log out' }).click();
    await page.getByLabel('Admin token').fill(readFileSync(join(server.folder, 'server/admin-token'), 'utf8').trim());
    await page.keyboard.press('Enter');
    await isIn();
    assert.deepEqual(strays, [elsewhere]);
  } finally {
    await context.close();
    if (nginx.kill('SIGKILL')) await once(nginx, 'exit');
  }
}
