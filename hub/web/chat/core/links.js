// Finds where a web address in a text ends, and what is shown for it. Hubs do the same for AtomJump's pages, in `text/links.rs`.

/**
 * @typedef {{ kind: 'link', text: string, href: string, label: string, path?: string }} Link `text` is what was typed.
 *   An uploaded document has its file's name as its label, and a `path` at which every hub serves it.
 * @typedef {{ kind: 'picture', text: string, href: string, src: string }} Picture
 */

/** The endings of `text/domains.rs`, by which a site without a scheme is told from a file. */
export const SITE_ENDINGS = ('app blog cloud com coop dev edu gov info int mil museum net news online org shop site tech wiki xyz biz '
  + 'ad ae af ag al ao aq ar at au aw ax az ba bb bd be bf bg bh bi bj bm bn bo br bs bt bw by ca cd cf cg '
  + 'ch ci ck cl cm cn co cr cu cv cw cx cy cz de dj dk dm dz ec ee eg er es et eu fi fj fk fm fo fr ga gd ge gf gg gh gi gl gm gn '
  + 'gp gq gr gs gt gu gw gy hk hm hn hr ht hu id ie il im io iq ir is it je jm jo jp ke kg kh ki km kn kp kr kw ky kz la lb lc li '
  + 'lk lr ls lt lu lv ly ma mc me mg mh mn mp mq mr ms mt mu mv mw mx my mz na nc ne nf ng ni nl no np nr nu nz om pa pe pf pg ph '
  + 'pk pn pr pt pw qa re ro ru rw sa sb sc sd se sg si sk sl sm sn sr ss st su sv sx sy sz tc td tg th tj tk tl tm tn to tr tt tv '
  + 'tw tz ua ug uk us uy uz va vc ve vg vi vn vu wf ws ye yt za zm zw').split(' ');
/** These are more often endings of files, so they need a path. */
export const FILE_ENDINGS = 'ac ai am as bz cc do in md mk ml mm mo pl pm ps py rs sh so tf'.split(' ');

const SCHEME = /^https?:\/\//i;
/** Spaces, quotes, emoji, marks that turn the direction, and the punctuation of other scripts. */
const BEYOND = /[\s\p{Cc}\p{Bidi_Control}\p{Extended_Pictographic}<>"`\\«»…“”„、。，．！？；：（）「」『』【】《》〈〉،؛؟]/u;
/** Scripts without spaces go on right behind a host. */
const HOST_IN_PROSE = /^(?:https?:\/\/)?[\w.-]+\.[a-z]{2,}(?=[\p{sc=Han}\p{sc=Hiragana}\p{sc=Katakana}\p{sc=Hangul}\p{sc=Thai}])/iu;
const UPLOADED = /\/images\/im\/upl[\w-]+\.jpg$/;
const DOCUMENT = /\/(images\/im\/upl[\d-]+\.pdf\?name=[\w%.-]+)$/;
const YOUTUBE = /^https?:\/\/(?:www\.)?youtu\.be\/([\w-]+)/i;
/** Of a longer address only the host is shown. */
const LABEL_MAX = 49;

/** @param {string} address */
export const isUploaded = (address) => UPLOADED.test(address);

/** @param {string} address */
export const isDocument = (address) => DOCUMENT.test(address);

/**
 * Without the brackets and marks of the sentence around it.
 * @param {string} word
 */
function trimmed(word) {
  let [end, depth] = [0, 0];
  while (end < word.length && (depth += Number('([{'.includes(word[end])) - Number(')]}'.includes(word[end]))) >= 0) {
    end += 1;
  }
  // A star that is a parameter's value is no emphasis.
  while (end && '.,;:!?*\'’([{'.includes(word[end - 1]) && !word.endsWith('=*', end)) {
    end -= 1;
  }
  return word.slice(0, end);
}

/** @param {string} address Without a scheme. */
function isSite(address) {
  const [, ending = '', next] = /^(?:[\p{L}\p{M}\p{N}_-]+\.)+([a-z]{2,})(?::\d+)?([/?#]|$)/u.exec(address.toLowerCase()) ?? [];
  return SITE_ENDINGS.includes(ending) || (FILE_ENDINGS.includes(ending) && next === '/') || (ending !== '' && /^www\./i.test(address));
}

/**
 * The address with which a text begins, if any.
 * @param {string} rest
 * @returns {Link | Picture | null}
 */
export function linkAt(rest) {
  const text = trimmed(HOST_IN_PROSE.exec(rest)?.[0] ?? rest.split(BEYOND, 1)[0]);
  const href = SCHEME.test(text) ? text : isSite(text) ? `http://${text}` : '';
  try {
    new URL(href);
  } catch {
    return null;
  }
  const video = YOUTUBE.exec(href)?.[1];
  if (video) {
    return { kind: 'picture', text, href, src: `https://img.youtube.com/vi/${video}/0.jpg` };
  }
  const path = DOCUMENT.exec(href)?.[1];
  if (path) {
    return { kind: 'link', text, href, path, label: new URL(href).searchParams.get('name') ?? '' };
  }
  if (/\.jpg$/i.test(href)) {
    // An upload has a larger twin.
    return { kind: 'picture', text, href: isUploaded(href) ? href.replace(/(?:_HI)?\.jpg$/, '_HI.jpg') : href, src: href };
  }
  const host = href.replace(/^https?:\/+/i, '').split(/[/?#]/, 1)[0].split('@').pop();
  return { kind: 'link', text, href, label: [...text].length > LABEL_MAX ? `${host}/…` : text };
}
