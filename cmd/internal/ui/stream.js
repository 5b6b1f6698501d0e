// Reading and following. However long a stream is, the page holds a bounded part of it.

const recordsPerPage = 100;
const liveLimit = { records: 300, characters: 32 << 20 }; // that a follower keeps
const maxBacklog = 5000; // A follower that gets so many records without reaching the tail skips to it.
const pingEvery = 15_000; // milliseconds; the longest that a star leaves a follower without an event

const recordsBox = byId("records"), rows = recordsBox.querySelector("tbody");
let streamID = null; // of the stream whose records are shown; a new stream of the same name has another
let origin = null; // of those records: see lookUp
let replaced = false; // the page has shown an earlier stream of this name
let shown = []; // consecutive records; draw makes rows of them
let tail = null; // the stream's next sequence number, if it is known
let wasRead = false; // the read has begun to deliver, or has found no record
let pausedAt = null; // how many records were shown when the user paused; null: the page is not paused
let drawing = 0; // the animation frame that was requested

const following = () => place.seq_num === undefined && place.timestamp === undefined;
const sizeOf = record => record.size ??= (record.headers ?? []).flat().reduce((sum, text) => sum + text.length, record.body?.length ?? 0);

const atStart = () => shown[0]?.seq_num > Number(place.seq_num); // No record precedes those shown.

// firstNumber is where the page begins, also while its records are on their way. It is null if that is not known yet.
function firstNumber() {
  if (shown.length) return shown[0].seq_num;
  if (place.seq_num !== undefined) return Math.min(Number(place.seq_num), tail ?? Infinity);
  return wasRead ? tail : null;
}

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
  byId("older").ariaDisabled = atStart() || !firstNumber();
  byId("newer").ariaDisabled = following() || !shown.length;
}

function take(event) {
  wasRead = true;
  shown.push(...event.records);
  if (event.tail) tail = Math.max(tail, event.tail.seq_num);
  if (following()) {
    shown = shown.slice(-liveLimit.records);
    for (let size = shown.reduce((sum, record) => sum + sizeOf(record), 0); size > liveLimit.characters;) size -= sizeOf(shown.shift());
  }
  drawing ||= requestAnimationFrame(draw);
}

const reading = new View({ age: byId("reading-age"), load: read, fail: showFailure });

function forgetRecords() {
  [shown, tail, wasRead, pausedAt, scrolledUp] = [[], null, false, null, false];
  draw();
}

// forgetStream drops all that belongs to a stream that was deleted. Its successor may have another key, or none.
function forgetStream() {
  if (streamID === null) return;
  [streamID, replaced] = [null, true];
  keys.delete(keyName(place));
  byId("unlock").hidden = true;
  forgetRecords();
}

// showStream starts over with the stream and the position of the page's address.
function showStream() {
  reading.stop();
  forgetRecords();
  document.querySelector("main").hidden = !place.stream;
  byId("welcome").hidden = !!place.stream;
  if (!place.stream) return;
  document.querySelector("h1").replaceChildren(element("small", {}, visible(place.basin), " / "), visible(place.stream));
  byId("back").href = linkTo({ basin: place.basin });
  byId("unlock").hidden = !keys.has(keyName(place));
  byId("delete-stream").ariaDisabled = false;
  say(byId("reading"), "Reading…");
  reading.refresh();
}

// read continues after the records that are shown, unless they are those of a deleted stream.
async function read(signal) {
  const found = await lookUp(place, signal);
  signal.throwIfAborted();
  if (found.id && found.id !== streamID) {
    const hadKey = keys.has(keyName(place));
    forgetStream();
    streamID = found.id;
    if (hadKey !== keys.has(keyName(place))) return read(signal); // The answer was one to the old key.
  }
  byId("delete-stream").ariaDisabled = !!found.refusal?.missing;
  if (found.refusal) throw found.refusal;
  if (found.origin !== origin) forgetRecords();
  ({ tail, origin } = found);
  await (following() ? follow(signal) : readPage(signal));
}

function showFailure(error) {
  if (error.missing || error.body?.cipher) reading.confirm({}); // That is what is true now.
  if (error.missing) {
    forgetStream();
    return say(byId("reading"), new Error(`this stream ${replaced ? "was deleted" : "does not exist"}. If it is created, it appears here.`));
  }
  const wrongKey = error.body?.code === "decryption_failed";
  if (wrongKey) keys.get(keyName(place)).wrong = true;
  // Nothing changes until the user enters another token or key.
  if (error.refusesToken || wrongKey) reading.stop();
  say(byId("reading"), whileRetrying(error));
}

const sayOfRecords = text => say(byId("reading"), (replaced ? "This is a new stream: the earlier one of this name was deleted. " : "") + text);

// readPage reads what the page lacks of its records. A full page costs no further read.
async function readPage(signal) {
  const from = shown.length ? shown.at(-1).seq_num + 1 : place.seq_num, count = (pausedAt ?? recordsPerPage) - shown.length;
  const start = from === undefined ? { timestamp: place.timestamp } : { seq_num: from };
  try {
    const options = { signal, id: streamID, onData: () => reading.confirm({}) };
    if (count > 0 && !(Number(from) >= tail)) for await (const event of readEvents(place, { ...start, count }, options)) take(event);
  } catch (error) {
    if (error.status !== 416) throw error;
  }
  signal.throwIfAborted();
  wasRead = true;
  draw();
  sayOfRecords(describePage());
}

function describePage() {
  const range = shown.length ? `Records ${shown[0].seq_num} to ${shown.at(-1).seq_num}.` : "";
  if (pausedAt !== null) return "Paused. " + range;
  if (!range) return "There are no records from here on." + (tail > Number(place.seq_num) ? " They were trimmed or have expired." : "");
  return range + (atStart() ? " Earlier ones were trimmed or have expired." : "");
}

// follow shows the last records and then each new one.
async function follow(signal) {
  const start = shown.length ? { seq_num: shown.at(-1).seq_num + 1 } : { tail_offset: recordsPerPage };
  let backlog = 0;
  for await (const event of readEvents(place, start, { signal, id: streamID, onData: () => reading.confirm({ nextWithin: pingEvery }) })) {
    backlog = event.tail ? 0 : backlog + event.records.length;
    if (backlog > maxBacklog) {
      shown = [];
      reading.refresh();
      return;
    }
    take(event);
    sayOfRecords(shown.length ? "Following: new records appear as they arrive." : `Following: ${tail ? "all records so far were trimmed or have expired" : "there are no records yet"}.`);
  }
  throw connectionLost(); // The server has ended the read.
}

// readFrom goes to a position in the stream; without one it follows.
function readFrom(position) {
  const link = linkTo({ basin: place.basin, stream: place.stream, ...position });
  if (link === location.hash) showStream(); else location.hash = link;
}

// pause stops following, and keeps the records that are shown.
function pause() {
  pausedAt = shown.length;
  place = { ...place, seq_num: shown[0]?.seq_num ?? tail ?? 0 };
  history.replaceState(null, "", linkTo(place));
  draw();
  sayOfRecords(describePage());
  reading.refresh();
}

const unlessDisabled = action => event => event.target.ariaDisabled === "true" || action();
byId("first").onclick = () => readFrom({ seq_num: 0 });
byId("older").onclick = unlessDisabled(() => readFrom({ seq_num: Math.max(0, firstNumber() - recordsPerPage) }));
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

