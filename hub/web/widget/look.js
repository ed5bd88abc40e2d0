// How a chat looks. Its line's own attributes come first, then its site's appearance, and then the built-in look.

/**
 * @typedef {{ color?: string, theme?: string, position?: string, button_text?: string }} Appearance This is `Appearance` of `sites.proto`.
 * @typedef {{ color: string, theme: string, corner: string, text: string }} Look An empty colour is the built-in one.
 */

const CORNERS = ['bottom-right', 'bottom-left', 'top-right', 'top-left'];

/**
 * Returns the id of a line's site, or `undefined` if its forum is in none that the line knows of.
 * @param {DOMStringMap} options
 */
export const siteOf = ({ site, forum = '' }) => site || /^\d\w{15}(?=\/)/.exec(forum)?.[0];

/**
 * Resolves with an empty appearance if the hub does not answer, or if the page's policy forbids the request.
 * @param {string} hub
 * @param {string} site
 * @returns {Promise<Appearance>}
 */
export const fetchAppearance = (hub, site) => fetch(`${hub}/api/v1/appearance?site=${encodeURIComponent(site)}`, { credentials: 'omit' })
  .then((answer) => answer.json()).catch(() => ({}));

/**
 * @param {DOMStringMap} options These are the line's `data-` attributes.
 * @param {Appearance} appearance
 * @param {string} backdrop It is `light` or `dark` for a chat inside a page, and empty for a pop-up.
 * @returns {Look}
 */
export function lookOf(options, appearance, backdrop) {
  const color = options.color || appearance.color || '';
  const theme = options.theme || appearance.theme;
  const position = options.position || appearance.position;
  return {
    color: /^#[0-9a-f]{6}$/i.test(color) ? color : '',
    theme: ['light', 'dark'].find((one) => one === (theme === 'page' ? backdrop : theme)) ?? 'auto',
    corner: CORNERS.find((one) => one === position) ?? CORNERS[0],
    text: options.buttonText ?? appearance.button_text ?? '',
  };
}

/**
 * Returns whether a colour is dark, or `null` if it is mostly transparent.
 * @param {string} color It may be in any of the notations of CSS.
 * @param {HTMLElement} probe The browser converts the colour in this element's style.
 */
function isDark(color, probe) {
  probe.style.color = color;
  probe.style.color = `color(from ${color} srgb r g b)`;
  const converted = getComputedStyle(probe).color;
  const [red, green, blue, alpha = 1] = (converted.match(/-?[\d.]+(e-\d+)?/g) ?? []).map(Number);
  return alpha < 0.5 ? null : 0.21 * red + 0.72 * green + 0.07 * blue < (converted.startsWith('rgb') ? 118 : 0.46);
}

/**
 * Returns `light` or `dark`, for the background behind an element.
 * @param {Element} target
 * @param {HTMLElement} probe
 */
export function backdropOf(target, probe) {
  for (let element = /** @type {Element | null} */ (target); element; element = element.parentElement) {
    const { backgroundColor, backgroundImage } = getComputedStyle(element);
    const isDarkThere = isDark(backgroundColor, probe);
    if (isDarkThere !== null) {
      return isDarkThere ? 'dark' : 'light';
    }
    if (backgroundImage !== 'none') {
      break;
    }
  }
  // On a picture, or on the browser's own background, the page's text must be readable too.
  return isDark(getComputedStyle(target).color, probe) ? 'light' : 'dark';
}
