// Sorts the parameters of a page's address into three kinds.
//
// *Noise* says how somebody came to the page, and is dropped. An *id* is a short number under a usual name, as in `?id=42`, and others
// may see it. Any other parameter may identify the page, but it may also be a secret, so only its hash leaves the page.

/** Advertisements, newsletters and social networks add these, and blogs add the last few to links within one article. */
const TRACKING = /^((utm|mtm|pk|piwik|matomo|mc|ml|ga|gad|hsa|vero|oly|at|ref)_\w+|_(ga|gl|ke|kx|openstat|_?hs\w+|_cf_\w+)|\w*clid|msclkid|[gw]braid|gclsrc|srsltid|igsh(id)?|mibextid|mkt_tok|ck_subscriber_id|s_[ck]\w*id|cmpid|li_fat_id|epik|trk|spm|si|amp|replytocom)$/i;
const SESSION = /^(\w*sess(ion)?(_?id)?|sid)$/i;
const ID = /^((\w+_)?id|p|t|page|post|article|story|topic|product|item)=\d{1,9}$/i;

/**
 * @param {[string, string]} parameter
 */
function isNoise([name, value]) {
  // `sid=42` may be a story, and `ref=42` a product.
  return TRACKING.test(name) || (SESSION.test(name) && value.length >= 16) || (name === 'ref' && !/\d/.test(value));
}

/**
 * Returns the ids of a query and its other parameters, each as a sorted query.
 * @param {string} search
 */
export function splitQuery(search) {
  const kept = [...new URLSearchParams(search)].filter((parameter) => !isNoise(parameter));
  const sorted = kept.map((parameter) => `${new URLSearchParams([parameter])}`).sort();
  return { ids: sorted.filter((one) => ID.test(one)).join('&'), others: sorted.filter((one) => !ID.test(one)).join('&') };
}
