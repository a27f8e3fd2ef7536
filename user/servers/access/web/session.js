// Signs in and out. A document serves one token and is then replaced by a new one, so the next person inherits nothing:
// no text, no input, and no answer that is still on its way.
const END_LINK_LIMIT_MS = 10000;
const LINK_LASTS = "The link could not be ended, and the browser's history still has it. Run `access list` and `access revoke` to end it.";

export let token = "";
let isEnding = false;
let show;

function forget() {
  isEnding = true;
  token = "";
  sessionStorage.clear();
  document.body.hidden = true;
}

function replaceDocument(nextToken, warning = "") {
  Object.assign(sessionStorage, {token: nextToken, warning});
  location.replace(location.pathname);
}

export function endSession(warning) {
  if (isEnding) return;
  forget();
  replaceDocument("", warning);
}

function signIn(nextToken, warning = "") {
  if (isEnding || (token && token !== nextToken)) {
    forget();
    replaceDocument(nextToken);
    return;
  }
  sessionStorage.clear();
  sessionStorage.token = token = nextToken;
  show(warning);
}

// Returns whether the link no longer works.
async function endLink(link) {
  // @ts-ignore: TypeScript 4.8 does not know AbortSignal.timeout.
  const signal = AbortSignal.timeout(END_LINK_LIMIT_MS);
  const options = {method: "DELETE", headers: {Authorization: `Bearer ${link}`}, keepalive: true, signal};
  return fetch("v1/link", options).then(({ok, status}) => ok || status === 401, () => false);
}

async function signOut() {
  const last = token;
  forget();
  const hasEnded = !last.startsWith("link-") || await endLink(last);
  replaceDocument("", hasEnded ? "" : LINK_LASTS);
}

function signInFromLinkOrTab() {
  const linked = new URLSearchParams(location.hash.slice(1)).get("token");
  history.replaceState(null, "", location.pathname);
  signIn(linked ?? sessionStorage.token ?? "", sessionStorage.warning);
}

// `showSession` is called with a warning whenever this document gets its token, or begins without one.
export function beginSession(form, signOutButton, showSession) {
  show = showSession;
  form.onsubmit = (event) => {
    event.preventDefault();
    signIn(form.token.value.trim());
    form.reset();
  };
  signOutButton.onclick = signOut;
  window.onhashchange = signInFromLinkOrTab;
  // The Back button can revive an earlier document of this tab.
  window.onpageshow = ({persisted}) => persisted && signInFromLinkOrTab();
  signInFromLinkOrTab();
}
