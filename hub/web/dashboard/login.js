// Logs in with the code of a login link. The code is in the fragment, so that no proxy or log file sees it.

function submitCode() {
  const code = location.hash.slice(1);
  // This page also stands in for the dashboard, whose fragments name screens.
  if (!location.pathname.endsWith('/login') || !code) return;
  history.replaceState(null, '', location.pathname);

  const field = /** @type {HTMLInputElement} */ (document.getElementById('code'));
  field.value = code;
  field.form?.submit();
}

// A link that is pasted into a tab with this page changes only the fragment.
window.addEventListener('hashchange', submitCode);
submitCode();

export {};
