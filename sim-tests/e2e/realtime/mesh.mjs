// Bursts between two hubs that speak node-multi-server-chat's protocol with one another.
import assert from 'node:assert/strict';
import { bursts } from './bursts.mjs';

// In that protocol, a server confirms only that it has read a message. What it holds when it dies is lost: here at most one window.
const untold = await bursts();
assert.ok(untold < 1000, `${untold} messages were lost in silence`);
process.exit(0);
