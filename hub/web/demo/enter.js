// Logs a new tab in to the dashboard or to the sample desk's inbox, and goes there.
//
// All ports of a host share their cookies. The inbox is therefore opened under `localhost`: the session that is set here
// reaches the hub's `/sites`, while the forum under `127.0.0.1` remains the visitor's.

import { byId } from '../chat/view/dom.js';
import { call, forgetToken } from './launcher.js';

const place = location.search === '?inbox' ? 'inbox' : 'dashboard';
try {
  const { link, session } = await call(place, {});
  if (session) {
    document.cookie = `ses=${session}; path=/; SameSite=Lax`;
  }
  forgetToken();
  location.replace(link);
} catch (error) {
  byId('said').textContent = /** @type {Error} */ (error).message;
}
