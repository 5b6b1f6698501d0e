// Creating and deleting a stream.

// ask opens a dialog, calls act when the user submits its form, and shows act's error. act closes the dialog. It gets a
// signal that is aborted once the dialog is closed.
function ask(dialog, act) {
  const form = dialog.querySelector("form"), status = dialog.querySelector("[role=status]"), closing = new AbortController();
  let busy = false;
  say(status, "");
  form.querySelector(".cancel").onclick = () => dialog.close();
  dialog.onclose = () => dialog.open || closing.abort(); // The event of an earlier closing may come late.
  form.onsubmit = async event => {
    event.preventDefault();
    if (busy) return;
    busy = true;
    say(status, "Waiting for the server…");
    await act(closing.signal).catch(error => closing.signal.aborted || say(status, explained(error)));
    busy = false;
  };
  dialog.showModal();
}

byId("new-stream").onclick = () => {
  const { basin } = place;
  byId("new-name").value = streams.filter.value;
  ask(byId("create"), async closed => {
    const stream = byId("new-name").value;
    await request("streams", {}, { method: "POST", headers: { "S2-Basin": basin, "Content-Type": "application/json" }, body: JSON.stringify({ stream }) });
    if (closed.aborted) return;
    byId("create").close();
    streams.filter.value = "";
    streams.view.refresh();
    history.pushState(null, "", linkTo({ basin, stream }));
    showPlace();
    byId("body").focus();
  });
};

byId("delete-stream").onclick = unlessDisabled(() => {
  // With the id, the server deletes the stream that the user has seen, and no successor of it.
  const at = { ...place, encrypted: !byId("unlock").hidden }, id = streamID;
  byId("doomed").replaceChildren(visible(keyName(at)));
  ask(byId("delete"), async closed => {
    const asksUndo = { "Nova-Undo": "?" };
    // Any valid token learns this, also one that may not list basins.
    const about = await request("basins", { limit: 1 }, { headers: { ...asksUndo, "Nova-Cluster": "?" } })
      .catch(error => { if (error.status === 403) return error; throw error; });
    // Somebody else may have deleted the stream since the dialog opened. Then about's time is too late for an undo.
    const found = await lookUp(at, closed), existed = id !== null && found.id === id && !found.refusal?.missing;
    closed.throwIfAborted();
    let notice;
    try {
      const answer = await request(streamPath(at), {}, { method: "DELETE", headers: { ...asksUndo, "S2-Basin": at.basin, ...(id && { "If-Match": id }) } });
      notice = undoNotice(at, " is deleted.", about.headers, answer.headers);
    } catch (error) {
      // A browser may repeat a request whose connection has broken, and the repetition then finds no stream.
      if (!error.undecided && !error.missing) throw error;
      const outcome = error.missing ? ` was already deleted${existed ? ", perhaps by this request" : ""}.` : ` may have been deleted: ${error.message}.`;
      notice = undoNotice(at, outcome, about.headers, existed ? about.headers : new Headers());
    }
    if (!closed.aborted) byId("delete").close();
    byId("notices").append(notice);
    notice.focus();
    if (place.basin) streams.view.refresh();
    if (place.stream) reading.refresh();
  });
});

// undoNotice says how to bring a stream back. It stays until the user dismisses it, because the time in its command
// cannot be looked up later. about has the header Nova-Cluster, and last may have Nova-Undo from just before the deletion.
function undoNotice(at, outcome, about, last) {
  const notice = element("div", { className: "notice", tabIndex: -1, role: "group", ariaLabel: "How to undo the deletion" });
  const dismiss = element("button", { onclick() { notice.remove(); focusPlace(); } }, "Dismiss");
  const [before, undoWindow] = (last.get("Nova-Undo") ?? "").split(" ").map(Number);
  const text = element("p", {}, visible(keyName(at)), outcome);
  notice.append(text, dismiss);
  if (!undoWindow) {
    text.append(" This page knows no time from which to recover it: see nova stream recover --help.");
    return notice;
  }
  const cluster = clusterOf(about), flags = new URLSearchParams(cluster.get("flags") ?? "");
  const needs = [
    ...(flags.size ? [] : ["the server's --data or --bucket"]),
    ...(token ? ["your token in NOVA_TOKEN"] : []),
    ...(at.encrypted ? ["--encryption-key-file"] : []),
  ];
  if (flags.has("standard-bucket")) flags.set("cluster", cluster.get("id")); // The bucket may hold other clusters too.
  if (cluster.get("prefix")) flags.set("prefix", cluster.get("prefix"));
  const server = new URL("..", location).href.replace(/\/$/, "");
  const words = [...flags, ["server", server], ["basin", at.basin], ["at", new Date(before).toISOString()], ["to", at.stream]]
    .map(([name, value]) => `--${name}=${shellWord(value)}`);
  text.append(` To undo this, run the command below before ${timeOf(before + undoWindow).slice(0, -4)} UTC${needs.map(need => ", with " + need).join("")}.`,
    " If a new stream has the name by then, give --to another one.");
  dismiss.before(element("code", {}, ["nova stream recover", ...words, "--", shellWord(at.stream)].join(" ")));
  return notice;
}

