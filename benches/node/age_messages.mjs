// The messages of the benchmarks, and a file that imports the first of them.
import { execFile } from 'node:child_process';
import { createHash } from 'node:crypto';
import { createWriteStream } from 'node:fs';
import { rm } from 'node:fs/promises';
import { join } from 'node:path';
import { pipeline } from 'node:stream/promises';
import { promisify } from 'node:util';

const SMALL_FORUMS = 2000;
/** Above the ids that a new server has given out. */
const FIRST_ID = 3000;
const ROWS_IN_A_STATEMENT = 1000;

/** @param {number} visitor */
export const forumOf = (visitor) => (visitor % 2 ? `small${(visitor >> 1) % SMALL_FORUMS}` : 'big');

/** @param {number} number */
export const textOf = (number) => `somebody says a few words about item${number % 4999} and then about item${number % 69_997} as well`;

/**
 * @param {string} table With its columns.
 * @param {number} count
 * @param {(number: number) => (string | number)[]} row
 */
function* insert(table, count, row) {
  for (let first = 0; first < count; first += ROWS_IN_A_STATEMENT) {
    const length = Math.min(ROWS_IN_A_STATEMENT, count - first);
    yield `INSERT INTO ${table} VALUES ${Array.from({ length }, (_, at) => `('${row(first + at).join("','")}')`).join()};\n`;
  }
}

/**
 * Each user writes ten messages.
 * @param {number} number
 */
export const userOf = (number) => Math.floor(number / 1000) * 100 + (number % 100);

/**
 * A dump of AtomJump's database. The first message is about rhubarb.
 * @param {number} messages
 */
function* dump(messages) {
  const placeOf = (/** @type {number} */ number) => forumOf(userOf(number));
  const forums = [...new Set(Array.from({ length: messages }, (_, number) => placeOf(number)))];
  const ids = new Map(forums.map((forum, at) => [forum, FIRST_ID + at]));
  yield* insert('tbl_layer (int_layer_id, passcode)', forums.length, (at) => [FIRST_ID + at, createHash('md5').update(forums[at]).digest('hex')]);
  yield* insert('tbl_user (int_user_id, var_last_ip)', messages / 10, (user) => [FIRST_ID + user, '192.0.2.1']);
  const columns = 'int_ssshout_id, int_layer_id, int_author_id, var_username, var_shouted, var_shouted_processed, date_when_shouted';
  yield* insert(`tbl_ssshout (${columns})`, messages, (number) => {
    const user = userOf(number);
    const text = `Visitor${user}: ${number ? textOf(number) : 'rhubarb'}`;
    const time = new Date(Date.UTC(2020, 0) + 10_000 * number).toISOString().slice(0, 19).replace('T', ' ');
    return [FIRST_ID + number, Number(ids.get(placeOf(number))), FIRST_ID + user, `Visitor${user}`, text, text, time];
  });
  yield '-- Dump completed on 2026-01-01 00:00:00\n';
}

/**
 * @param {string} programs
 * @param {string} folder
 * @param {number} messages A multiple of 1,000.
 * @returns {Promise<string>} The file for `hubctl import`.
 */
export async function writeImport(programs, folder, messages) {
  const [sql, data, file] = ['old.sql', 'old', 'old.loop'].map((name) => join(folder, name));
  await pipeline(dump(messages), createWriteStream(sql));
  for (const words of [['import', sql], ['export', '--for-hubs', file]]) {
    await promisify(execFile)(join(programs, 'loop-peer'), [...words, '--data-dir', data]);
  }
  await Promise.all([rm(sql), rm(data, { recursive: true })]);
  return file;
}
