// The page's address and the token.

// place is what follows the # of the address: basin, stream, and seq_num or timestamp unless the page follows.
let place = {};

const basins = new NameList("basins", {
  placeOf: basin => ({ basin }),
  none: "No basins to show. This command creates one: nova basin create NAME",
  onShow() {
    if (place.basin || !basins.names.length || basins.filter.value) return;
    location.replace(linkTo({ basin: basins.names.includes("nova-default") ? "nova-default" : basins.names[0] }));
  },
});
const streams = new NameList("streams", { placeOf: stream => ({ basin: place.basin, stream }), none: "No streams yet." });

// explained offers the field that remedies an error, and returns the error for a status line.
function explained(error) {
  if (error.status === 401) {
    byId("sign-in").hidden = false;
    return new Error(token ? "the token is unknown, expired or revoked: enter another above" : "this server needs an access token: enter one above");
  }
  if (error.body?.cipher) {
    byId("unlock").hidden = false;
    if (!keys.has(keyName(place))) return new Error("the stream is encrypted: enter its key above");
  }
  return error;
}

// whileRetrying is explained for the error of a view, which tries again by itself.
const whileRetrying = error => error.temporary ? new Error(error.message + ". Trying again…") : explained(error);

// focusPlace puts the keyboard's focus on the stream, or on the list if no stream is open.
const focusPlace = () => (place.stream ? recordsBox : streams.list.querySelector("a") ?? streams.filter).focus();

function showPlace() {
  const before = place;
  place = Object.fromEntries(new URLSearchParams(location.hash.slice(1)));
  if (!place.basin) place = {};
  document.title = [place.stream, place.basin, "Nova"].filter(Boolean).join(" · ");
  streams.section.hidden = !place.basin;
  if (place.basin !== before.basin) {
    streams.clear();
    streams.filter.value = "";
    if (place.basin) streams.view.refresh();
  }
  if (keyName(place) !== keyName(before)) {
    say(byId("appended"), "");
    byId("key").value = "";
    [streamID, replaced] = [null, false];
    switchDraft(before, place);
  }
  basins.select(place.basin);
  streams.select(place.stream);
  const focused = document.activeElement;
  showStream();
  // A narrow window shows either the lists or the stream.
  if (!focused.getClientRects().length) focusPlace();
}

// useToken drops all that another token has shown, and starts again.
function useToken(next) {
  token = next;
  if (token) tabStorage?.setItem("token", token); else tabStorage?.removeItem("token");
  byId("sign-in").hidden = !!token;
  byId("sign-out").hidden = !token;
  keys.clear();
  basins.clear();
  streams.clear();
  switchDraft(place, {});
  place = {};
  showPlace();
  basins.view.refresh();
}

byId("token").oninput = ({ target }) => target.setCustomValidity(/[^ -~]/.test(target.value.trim()) ? "A token has only ASCII characters: copy it again." : "");
byId("sign-in").onsubmit = event => {
  event.preventDefault();
  useToken(byId("token").value.trim().replace(/^Bearer /, ""));
  byId("token").value = "";
  if (token) byId("sign-out").focus();
};
byId("sign-out").onclick = () => {
  useToken("");
  drafts.clear();
  byId("body").value = "";
  byId("notices").replaceChildren();
  byId("token").focus();
};

addEventListener("hashchange", showPlace);
addEventListener("keydown", event => {
  if (event.key !== "/" || event.ctrlKey || event.metaKey || event.target.matches("input, textarea, select")) return;
  event.preventDefault();
  streams.filter.focus();
});
useToken(tabStorage?.getItem("token") ?? "");
