// Reads a message's markup into data: its author, and a flat list of text, links and pictures.
//
// Peers store the markup, so none of it ever reaches the page as HTML. The handler on the author's name is read, not run.

/**
 * @typedef {{ address: string, user: number, name: string, shown: string }} Author
 * @typedef {{ kind: 'text', text: string, style?: 'strong' | 'em' }} TextToken
 * @typedef {{ kind: 'link', href: string, label: string }} LinkToken
 * @typedef {{ kind: 'picture', href: string, src: string }} PictureToken
 * @typedef {TextToken | LinkToken | PictureToken} Token
 */

const AUTHOR = /^<a href='#' onclick='whisper\(("[^"]*"), ("(?:[^"\\]|\\.)*")[^>]*>([^<]*)<\/a>:(?:&nbsp;| )?/;
const TAG = /<(\/?)([a-z][a-z0-9]*)\b([^<>]*)>/gi;
/** @type {Record<string, 'strong' | 'em' | undefined>} */
const STYLES = { b: 'strong', strong: 'strong', i: 'em', em: 'em' };
const UPLOADED = /\/images\/im\/upl[\w-]+\.jpg$/;
/** What hubs write for a long address. It does not say where it leads. */
export const SHORTENED = 'Expand';

/** @param {string} address */
export const isUploaded = (address) => UPLOADED.test(new URL(address).pathname);

/**
 * The value of an attribute, if it is an address of the web.
 * @param {string} attributes
 * @param {string} name
 * @param {(text: string) => string} decode
 */
function webAddress(attributes, name, decode) {
  const [, double, single] = new RegExp(`\\s${name}=(?:"([^"]*)"|'([^']*)')`).exec(attributes) ?? [];
  const address = decode(double ?? single ?? '');
  try {
    return ['http:', 'https:'].includes(new URL(address).protocol) ? address : '';
  } catch {
    return '';
  }
}

/**
 * @param {RegExpExecArray | null} link
 * @param {(text: string) => string} decode
 * @returns {Author | null}
 */
function authorOf(link, decode) {
  /** @param {string} literal */
  const unquoted = (literal) => String(JSON.parse(literal.replace(/\\x([0-9a-f]{2})/gi, '\\u00$1').replace(/\\'/g, "'")));
  try {
    const address = link && unquoted(link[1]);
    return link && address !== null ? { address, user: Number(address.split(':')[1]) || 0, name: unquoted(link[2]), shown: decode(link[3]) } : null;
  } catch {
    return null;
  }
}

/**
 * @param {string} markup
 * @param {(text: string) => string} decode Replaces character references.
 */
export function parseMarkup(markup, decode) {
  const head = AUTHOR.exec(markup);
  const author = authorOf(head, decode);
  const body = author && head ? markup.slice(head[0].length) : markup;
  /** @type {Token[]} */
  const tokens = [];
  /** @type {LinkToken | PictureToken | null} */
  let link = null;
  /** @type {TextToken['style']} */
  let style;
  let end = 0;

  /** @param {string} raw */
  function addText(raw) {
    const text = decode(raw).replace(/\r\n?/g, '\n');
    if (link?.kind === 'link') {
      link.label += text;
    } else if (text && !link) {
      tokens.push(style ? { kind: 'text', text, style } : { kind: 'text', text });
    }
  }

  for (const tag of body.matchAll(TAG)) {
    addText(body.slice(end, tag.index));
    end = tag.index + tag[0].length;
    const [, closes, name, attributes] = tag;
    if (name === 'a') {
      const href = closes ? '' : webAddress(attributes, 'href', decode);
      link = href ? { kind: 'link', href, label: '' } : null;
      tokens.push(...(link ? [link] : []));
    } else if (name === 'img' && link?.kind !== 'picture') {
      // Of a video's preview and the button on it, the preview.
      const src = webAddress(attributes, 'src', decode);
      if (src && link) {
        link = { kind: 'picture', href: link.href, src };
        tokens[tokens.length - 1] = link;
      } else if (src) {
        tokens.push({ kind: 'picture', href: src, src });
      }
    } else if (name === 'br') {
      addText('\n');
    } else if (Object.hasOwn(STYLES, name)) {
      style = closes ? undefined : STYLES[name];
    }
  }
  addText(body.slice(end));
  return { author, tokens };
}

/**
 * What was typed to get a token.
 * @param {Token} token
 */
export function sourceOf(token) {
  if (token.kind === 'picture') {
    return isUploaded(token.src) ? token.src : token.href;
  }
  if (token.kind === 'link') {
    return token.label === SHORTENED ? token.href : token.label;
  }
  return token.text;
}

/**
 * What was typed to get a message, and the uploaded pictures that it ends with.
 * @param {Token[]} tokens
 */
export function decompose(tokens) {
  const isAttached = (/** @type {Token} */ token) => token.kind === 'picture' && isUploaded(token.src);
  const end = tokens.findLastIndex((token) => !isAttached(token) && sourceOf(token).trim()) + 1;
  return { text: tokens.slice(0, end).map(sourceOf).join('').trimEnd(), pictures: tokens.slice(end).filter(isAttached).map(sourceOf) };
}
