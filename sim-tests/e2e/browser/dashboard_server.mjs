// Runs what the dashboard's test needs: a standalone hub, a peer and a mail server, on free ports and in a temporary folder.
import assert from 'node:assert/strict';
import { execFileSync, spawn } from 'node:child_process';
import { once } from 'node:events';
import { mkdtempSync, rmSync } from 'node:fs';
import { createServer } from 'node:net';
import { tmpdir } from 'node:os';
import { join, resolve } from 'node:path';
import { createInterface } from 'node:readline';

/** @typedef {import('node:child_process').ChildProcess} ChildProcess */

/** A program is killed after this long, so that a test that waits for it fails instead of hanging. */
const LIFETIME_MS = 600_000;

/** @param {import('node:net').Server} server */
async function listen(server) {
  await once(server.listen(0, '127.0.0.1'), 'listening');
  const { port } = /** @type {import('node:net').AddressInfo} */ (server.address());
  return `127.0.0.1:${port}`;
}

/**
 * These ports lie outside the ephemeral range, so no outgoing connection takes one before the hub binds it.
 * @param {string} programs
 * @param {number} count
 */
function freeAddresses(programs, count) {
  const ports = execFileSync(join(programs, 'free-ports'), [String(count)], { encoding: 'utf8' });
  return ports.trim().split(/\s+/).map((port) => `127.0.0.1:${port}`);
}

/**
 * Speaks just enough SMTP to accept every mail.
 * @param {import('node:net').Socket} socket
 * @param {string[]} mails
 */
function receiveMail(socket, mails) {
  /** @type {string[] | null} */
  let mail = null;
  const lines = createInterface({ input: socket, crlfDelay: Infinity });
  lines.on('error', () => socket.destroy());
  socket.write('220 localhost\r\n');

  lines.on('line', (line) => {
    if (mail && line !== '.') {
      mail.push(line);
    } else if (line === 'DATA') {
      mail = [];
      socket.write('354 Go on\r\n');
    } else {
      if (mail) mails.push(mail.join('\n'));
      mail = null;
      socket.write(line === 'QUIT' ? '221 Bye\r\n' : '250 OK\r\n');
    }
  });
}

/** @param {ChildProcess | undefined} child */
async function kill(child) {
  if (child?.pid && child.kill('SIGKILL')) await once(child, 'exit');
}

export class Server {
  folder = mkdtempSync(join(tmpdir(), 'loop-dashboard-'));
  keyFile = join(this.folder, 'key.txt');
  /** @type {string[]} */
  mails = [];
  /** This is what all programs have printed. */
  log = '';
  /** Visitors reach the hub here. */
  url = '';

  #programs;
  #smtp = createServer((socket) => receiveMail(socket, this.mails));
  /** @type {Map<string, ChildProcess>} */
  #running = new Map();
  /** @type {string[]} */
  #hubOptions = [];

  /** @param {string} programs The folder with `loop-hub`, `loop-peer` and `hubctl`. */
  constructor(programs) {
    this.#programs = resolve(programs);
  }

  /**
   * @param {string} program
   * @param {string[]} options
   * @param {string} [name] It tells several processes of one program apart.
   */
  #spawn(program, options, name = program) {
    // The peer stands for another machine.
    const env = { ...process.env, LOOP_MACHINE: program };
    const child = spawn(join(this.#programs, program), options, { cwd: this.folder, env, timeout: LIFETIME_MS });
    this.#running.set(name, child);
    for (const output of [child.stdout, child.stderr]) {
      output.on('data', (text) => { this.log += text; });
    }
    return child;
  }

  /**
   * @param {string} program
   * @param {string[]} options
   */
  async #run(program, options) {
    const [code] = await once(this.#spawn(program, options), 'close');
    assert.equal(code, 0, `${program} ${options.join(' ')}`);
  }

  /**
   * Starts the hub, and returns the first line of its output that begins with `prefix`.
   * @param {string} prefix
   */
  async #startHub(prefix) {
    const hub = this.#spawn('loop-hub', this.#hubOptions);
    await once(hub, 'spawn');
    for await (const line of createInterface({ input: hub.stdout })) {
      if (line.startsWith(prefix)) return line;
    }
    throw new Error(`The hub has ended without printing "${prefix}".`);
  }

  async #mailOptions() {
    return ['--smtp-url', `smtp://${await listen(this.#smtp)}`, '--mail-from', 'chat@example.org'];
  }

  /** Starts a new server, and returns the login link that it prints. */
  async start({ sendsMail = true } = {}) {
    const [http, grpc, ops] = freeAddresses(this.#programs, 3);
    this.url = `http://${http}`;
    this.#hubOptions = [
      '--standalone', '--data-dir', 'server', '--http-listen', http, '--grpc-listen', grpc, '--ops-listen', ops, '--public-url', this.url,
      ...(sendsMail ? await this.#mailOptions() : []),
    ];
    const line = await this.#startHub('login ');
    return line.slice(line.indexOf('http'));
  }

  async stop() {
    await kill(this.#running.get('loop-hub'));
  }

  async startAgain() {
    await this.#startHub('Ready.');
  }

  async restartWithMail() {
    await this.stop();
    this.#hubOptions.push(...await this.#mailOptions());
    await this.startAgain();
  }

  /**
   * @param {string} command The command that the invitation shows.
   * @param {string} name
   */
  startPeer(command, name) {
    const [program, ...options] = command.split(' ');
    assert.equal(program, 'loop-peer');
    this.#spawn(program, [...options, '--data-dir', `peer-${this.#running.size}`, '--name', name], name);
  }

  /** @param {string[]} words */
  hubctl(...words) {
    return execFileSync(join(this.#programs, 'hubctl'), ['--data-dir', 'server', ...words], { cwd: this.folder, encoding: 'utf8' });
  }

  freeAddress() {
    return freeAddresses(this.#programs, 1)[0];
  }

  /**
   * Restores a downloaded backup into a second server, and returns that server's URL.
   * @param {string} file
   */
  async restoreElsewhere(file) {
    const [http, grpc, ops] = freeAddresses(this.#programs, 3);
    const options = ['--standalone', '--data-dir', 'second', '--http-listen', http, '--grpc-listen', grpc, '--ops-listen', ops];
    const hub = spawn(join(this.#programs, 'loop-hub'), options, { cwd: this.folder, stdio: ['ignore', 'pipe', 'ignore'], timeout: LIFETIME_MS });
    this.#running.set('second hub', hub);
    for await (const line of createInterface({ input: hub.stdout })) {
      if (line === 'Ready.') break;
    }
    await this.#run('hubctl', ['--data-dir', 'second', 'restore', file]);
    return `http://${http}`;
  }

  /** Kills the hub and deletes its data, once the peer has all of it. */
  async lose() {
    await this.#run('hubctl', ['--data-dir', 'server', 'archive', 'wait']);
    await kill(this.#running.get('loop-hub'));
    rmSync(join(this.folder, 'server'), { recursive: true });
  }

  async recover() {
    await this.#run('loop-hub', [...this.#hubOptions, 'recover', '--key-file', this.keyFile, '--yes']);
    await this.#startHub('Ready.');
  }

  async close() {
    await Promise.all([...this.#running.values()].map(kill));
    this.#smtp.close();
    rmSync(this.folder, { recursive: true, force: true });
  }
}
