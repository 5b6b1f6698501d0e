// Requests to the public API. The token and the keys travel in headers only.

let token = "";
// keys has { text, wrong } by basin/stream, until the page is left. A key is wrong once it has failed to decrypt a record.
const keys = new Map();

// ApiError is a refusal. Its status is 0 if there was no whole answer.
class ApiError extends Error {
  constructor(status, body) {
    super(body.message ?? `the server answered with status ${status}`);
    this.status = status;
    this.body = body;
  }

  get temporary() { return this.status === 0 || this.status === 429 || this.status >= 500; }
}

const connectionLost = () => new ApiError(0, { message: "the connection to the server failed" });

async function request(path, query, { headers, ...options }) {
  if (token) headers = { ...headers, Authorization: "Bearer " + token };
  // A redirect could take a key to another server, or turn an append into a read.
  const response = await fetch(`../v1/${path}?${new URLSearchParams(query)}`, { ...options, headers, cache: "no-store", redirect: "error" })
    .catch(() => { throw connectionLost(); });
  if (!response.ok) throw new ApiError(response.status, await response.json().catch(() => ({})));
  return response;
}

async function requestJSON(path, query, options) {
  return (await request(path, query, options)).json().catch(() => { throw connectionLost(); });
}

const keyName = at => at.basin + "/" + at.stream;
const recordsPath = at => `streams/${encodeURIComponent(at.stream)}/records`;

function streamHeaders(at) {
  const key = keys.get(keyName(at));
  return { "S2-Basin": at.basin, "S2-Format": "base64", ...(key && { "S2-Encryption-Key": key.text }) };
}

async function fetchTail(at, signal) {
  return (await requestJSON(recordsPath(at) + "/tail", {}, { headers: { "S2-Basin": at.basin }, signal })).tail;
}

// hasWrongKey reports whether the stream's key is known not to fit its records. A read need not have met any, so this
// also appends no lines, which makes the server test the key against the last record.
async function hasWrongKey(at) {
  const key = keys.get(keyName(at));
  if (!key) return false;
  const headers = { "S2-Basin": at.basin, "S2-Encryption-Key": key.text, "Content-Type": "text/plain" };
  return key.wrong || "warning" in await requestJSON(recordsPath(at), {}, { method: "POST", headers });
}

// appendRecord appends a body, which is given in base64, and returns the acknowledgement.
function appendRecord(at, body) {
  return requestJSON(recordsPath(at), {}, {
    method: "POST", headers: { ...streamHeaders(at), "Content-Type": "application/json" }, body: JSON.stringify({ records: [{ body }] }),
  });
}

// exactNumbers keeps the digits of a timestamp that is too large for a JavaScript number.
const exactNumbers = (_, value, context) => value > Number.MAX_SAFE_INTEGER && typeof value === "number" ? context?.source ?? value : value;

const maxSilence = 45_000; // milliseconds; a star sends a ping at least every 15 s

// readEvents yields { records, tail, id } for each event of a read. With the id of an earlier read
// it fails if the stream was deleted and created again. EventSource cannot send headers.
async function* readEvents(at, query, signal, id) {
  const headers = { ...streamHeaders(at), Accept: "text/event-stream", ...(id && { "If-Match": id }) };
  const response = await request(recordsPath(at), query, { headers, signal });
  const reader = response.body.pipeThrough(new TextDecoderStream()).getReader();
  const close = () => reader.cancel().catch(() => {});
  try {
    for (let rest = ""; ;) {
      const watchdog = setTimeout(close, maxSilence);
      const { value, done } = await reader.read().catch(() => ({ done: true }));
      clearTimeout(watchdog);
      if (done) throw connectionLost();
      const events = (rest + value).split("\n\n");
      rest = events.pop();
      for (const event of events) {
        signal.throwIfAborted();
        const data = event.slice(event.indexOf("data: ") + "data: ".length);
        if (data === "[DONE]") return;
        const parsed = JSON.parse(data, exactNumbers);
        if (event.startsWith("event: error")) throw new ApiError(0, parsed);
        yield { records: parsed.records ?? [], tail: parsed.tail, id: response.headers.get("Nova-Stream-Id") };
      }
    }
  } finally {
    close();
  }
}

