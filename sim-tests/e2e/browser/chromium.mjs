// Starts Chromium for tests, without the work that no test needs.
import { chromium } from 'playwright-core';

export const CHROMIUM = process.env.CHROMIUM || '/usr/bin/chromium';

const DISABLED_FEATURES = [
  // A page that a story makes up counts as part of the public network, while the hubs are on this machine.
  'LocalNetworkAccessChecks',
  // Each window would load the address bar's pop-ups, which takes twice as long as the window itself.
  'WebUIOmniboxPopup', 'WebUIOmniboxAimPopup', 'WebUIOmniboxFullPopup',
  // Each window would also get a spare process for its next page.
  'SpareRendererForSitePerProcess',
  // Playwright disables these itself, but Chromium reads only the last --disable-features.
  'DialMediaRouteProvider', 'GlobalMediaControls', 'HttpsUpgrades', 'LensOverlay', 'MediaRouter', 'OptimizationHints',
  'PaintHolding', 'RenderDocument', 'Translate',
];

/**
 * @param {string[]} flags More flags for Chromium.
 * @param {string} executablePath
 */
export function launch(flags = [], executablePath = CHROMIUM) {
  const args = ['--disable-gpu', '--disable-quic', `--disable-features=${DISABLED_FEATURES.join(',')}`, ...flags];
  return chromium.launch({ executablePath, args });
}
