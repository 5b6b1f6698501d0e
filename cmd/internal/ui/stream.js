// Reading, following and appending. However long a stream is, the page holds a bounded part of it.

const recordsPerPage = 100;
const liveLimit = { records: 300, characters: 32 << 20 }; // that a follower keeps
const maxBacklog = 5000; // A follower that gets so many records without reaching the tail skips to it.

const recordsBox = byId("records"), rows = recordsBox.querySelector("tbody");
let reading = new AbortController();
let shown = []; // consecutive records; draw makes rows of them
let tail = null; // the stream's next sequence number, if it is known
let atStart = false; // no record precedes those shown
let drawing = 0; // the animation frame that was requested

const following = () => place.seq_num === undefined && place.timestamp === undefined;
const sizeOf = record => record.size ??= (record.headers ?? []).flat().reduce((sum, text) => sum + text.length, record.body?.length ?? 0);

// A follower shows its newest record unless the user has scrolled up, also when the window changes.
let scrolledUp = false, lastScrollTop = 0;

function keepNewestInView() {
  if (following() && !scrolledUp) recordsBox.scrollTop = recordsBox.scrollHeight;
}

new ResizeObserver(keepNewestInView).observe(recordsBox);
recordsBox.onscroll = () => {
  const { scrollHeight, scrollTop, clientHeight } = recordsBox;
  scrolledUp = scrollHeight - scrollTop - clientHeight > 20 && (scrolledUp || scrollTop < lastScrollTop);
  lastScrollTop = scrollTop;
};

// draw brings the rows and the controls up to date. It leaves existing rows alone, and with them
// the user's selection.
function draw() {
  cancelAnimationFrame(drawing);
  drawing = 0;
  while (rows.firstChild && rows.firstChild !== shown[0]?.row) rows.firstChild.remove();
  rows.append(...shown.filter(record => !record.row).map(record => record.row = rowOf(record)));
  keepNewestInView();
  byId("tail").textContent = tail === null ? "" : "Next number: " + tail;
  byId("follow").ariaPressed = following();
  // A disabled button would lose the keyboard's focus.
  byId("older").ariaDisabled = atStart || !(shown[0]?.seq_num ?? tail);
  byId("newer").ariaDisabled = following() || !shown.length;
}

function take(event) {
  shown.push(...event.records);
  if (event.tail) tail = Math.max(tail, event.tail.seq_num);
  if (following()) {
    shown = shown.slice(-liveLimit.records);
    for (let size = shown.reduce((sum, record) => sum + sizeOf(record), 0); size > liveLimit.characters;) size -= sizeOf(shown.shift());
  }
  drawing ||= requestAnimationFrame(draw);
}

// showStream starts over with the stream and the position of the page's address.
async function showStream() {
  reading.abort();
  const { signal } = reading = new AbortController();
  [shown, tail, atStart, scrolledUp] = [[], null, false, false];
  draw();
  document.querySelector("main").hidden = !place.stream;
  byId("welcome").hidden = !!place.stream;
  if (!place.stream) return;
  document.querySelector("h1").replaceChildren(element("small", {}, visible(place.basin), " / "), visible(place.stream));
  byId("back").href = linkTo({ basin: place.basin });
  byId("unlock").hidden = !keys.has(keyName(place));
  say(byId("reading"), "Reading…");
  try {
    await (following() ? follow(place, signal) : readPage(place, signal));
  } catch (error) {
    if (signal.aborted) return;
    if (error.body?.code === "decryption_failed") keys.get(keyName(place)).wrong = true;
    say(byId("reading"), explained(error));
  }
}

async function readPage(at, signal) {
  const start = at.seq_num === undefined ? { timestamp: at.timestamp } : { seq_num: at.seq_num };
  // The token may lack check-tail; the read then shows the tail only if it gets there.
  const askedForTail = fetchTail(at, signal).then(tail => signal.aborted || take({ records: [], tail }), () => {});
  try {
    for await (const event of readEvents(at, { ...start, count: recordsPerPage }, signal)) take(event);
  } catch (error) {
    if (error.status !== 416) throw error;
    take({ records: [], tail: error.body.tail });
  }
  if (!shown.length) {
    await askedForTail;
    signal.throwIfAborted();
    return say(byId("reading"), "There are no records from here on." + (tail > Number(at.seq_num) ? " They were trimmed or have expired." : ""));
  }
  atStart = shown[0].seq_num > Number(at.seq_num);
  draw();
  say(byId("reading"), describeShown() + (atStart ? " Earlier ones were trimmed or have expired." : ""));
}

const describeShown = () => shown.length ? `Records ${shown[0].seq_num} to ${shown.at(-1).seq_num}.` : "";

// follow shows the last records and then each new one. After a failure it continues where it was.
async function follow(at, signal) {
  for (let id, failures = 0; ;) {
    try {
      const start = shown.length ? { seq_num: shown.at(-1).seq_num + 1 } : { tail_offset: recordsPerPage };
      let backlog = 0;
      for await (const event of readEvents(at, start, signal, id)) {
        [id, failures, backlog] = [event.id, 0, event.tail ? 0 : backlog + event.records.length];
        if (backlog > maxBacklog) {
          shown = [];
          break;
        }
        take(event);
        say(byId("reading"), shown.length ? "Following: new records appear as they arrive." : `Following: ${tail ? "all records so far were trimmed or have expired" : "there are no records yet"}.`);
      }
    } catch (error) {
      if (signal.aborted || !error.temporary) throw error;
      say(byId("reading"), new Error(error.message + ". Trying again…"));
      await new Promise(done => setTimeout(done, Math.min(250 * 2 ** failures++, 8000)));
      signal.throwIfAborted();
    }
  }
}

// readFrom goes to a position in the stream; without one it follows.
function readFrom(position) {
  const link = linkTo({ basin: place.basin, stream: place.stream, ...position });
  if (link === location.hash) showStream(); else location.hash = link;
}

// pause stops following, and keeps the records that are shown.
function pause() {
  reading.abort();
  place = { ...place, seq_num: shown[0]?.seq_num ?? tail ?? 0 };
  history.replaceState(null, "", linkTo(place));
  draw();
  say(byId("reading"), "Paused. " + describeShown());
}

const unlessDisabled = action => event => event.target.ariaDisabled === "true" || action();
byId("first").onclick = () => readFrom({ seq_num: 0 });
byId("older").onclick = unlessDisabled(() => readFrom({ seq_num: Math.max(0, (shown[0]?.seq_num ?? tail) - recordsPerPage) }));
byId("newer").onclick = unlessDisabled(() => readFrom({ seq_num: shown.at(-1).seq_num + 1 }));
byId("follow").onclick = () => following() ? pause() : readFrom({});

byId("seek-by").onchange = ({ target }) => {
  const byTime = target.value === "timestamp", now = new Date().toISOString().slice(0, 19);
  Object.assign(byId("seek-to"), byTime ? { type: "datetime-local", min: "1970-01-01T00:00", value: now } : { type: "number", min: 0, value: "" });
};
byId("seek").onsubmit = event => {
  event.preventDefault();
  readFrom({ [byId("seek-by").value]: byId("seek-to").valueAsNumber }); // This takes a time as UTC.
};

byId("unlock").onsubmit = event => {
  event.preventDefault();
  const key = byId("key").value.trim();
  if (!/^[A-Za-z0-9+/]{43}=$/.test(key)) return say(byId("reading"), new Error("a key is 32 bytes in base64: 44 characters, of which the last is ="));
  keys.set(keyName(place), { text: key, wrong: false });
  byId("key").value = "";
  showStream();
};

// typedBody returns the new record's body in base64.
function typedBody() {
  if (byId("format").value === "Text") return toBase64(byId("body").value);
  try {
    return btoa(atob(byId("body").value));
  } catch {
    throw new Error("this is not base64: correct it, or choose the format Text");
  }
}

byId("body").onkeydown = event => {
  if (event.key !== "Enter" || event.shiftKey || event.isComposing) return;
  event.preventDefault();
  byId("append").requestSubmit();
};

// An append is never repeated by the page: after a lost answer that could store it twice.
byId("append").onsubmit = async event => {
  event.preventDefault();
  const body = byId("body"), status = byId("appended"), at = place;
  if (body.readOnly) return;
  const where = () => keyName(at) === keyName(place) ? "" : " to " + keyName(at);
  body.readOnly = true;
  let sent = false;
  try {
    const record = typedBody(), key = keys.get(keyName(at));
    say(status, "Appending…");
    // The server would accept a wrong key, and the stream would then need two.
    if (await hasWrongKey(at)) throw new Error("this key does not decrypt the stream: enter the right one first");
    if (key !== keys.get(keyName(at))) throw new Error("the key has changed meanwhile: send the record again");
    sent = true;
    const ack = await appendRecord(at, record);
    body.value = "";
    say(status, `Appended record ${ack.start.seq_num}${where()}.`);
    if (!where()) take({ records: [], tail: ack.tail });
  } catch (error) {
    const undecided = sent && error.temporary && error.status !== 429 && error.body.code !== "hot_server";
    const outcome = undecided ? `The record may have been appended${where()}; look before you send it again` : `Not appended${where()}`;
    say(status, new Error(`${outcome}: ${explained(error).message}`));
  } finally {
    body.readOnly = false;
  }
};

