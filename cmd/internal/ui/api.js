// Requests to the public API. The token and the keys travel in headers only.

let token = "";
// keys has { text, wrong } by basin/stream, until the page is left. A key is wrong once it has failed to decrypt a record.
const keys = new Map();

// ApiError is a refusal. Its status is 0 if there was no whole answer.
class ApiError extends Error {
  constructor(status, body, headers = new Headers()) {
    super(body.message ?? `the server answered with status ${status}`);
    Object.assign(this, { status, body, headers });
  }

  get temporary() { return this.status === 0 || this.status === 429 || this.status >= 500; }

  // undecided reports whether the request may have taken effect all the same.
  get undecided() { return this.temporary && this.status !== 429 && this.body.code !== "hot_server"; }

  // missing reports whether the stream, or its basin, does not exist.
  get missing() { return /^(stream|basin)_(not_found|deletion_pending)$/.test(this.body.code); }

  // refusesToken reports whether only another token can help.
  get refusesToken() { return this.status === 401 || this.status === 403; }
}

const connectionLost = () => new ApiError(0, { message: "the connection to the server failed" });

// request gives up by itself unless it has a signal, such as that of a view.
async function request(path, query, { headers, signal = AbortSignal.timeout(abandonAfter), ...options }) {
  if (token) headers = { ...headers, Authorization: "Bearer " + token };
  // A redirect could take a key to another server, or turn an append into a read.
  const response = await fetch(`../v1/${path}?${new URLSearchParams(query)}`, { ...options, headers, signal, cache: "no-store", redirect: "error" })
    .catch(() => { throw connectionLost(); });
  if (!response.ok) throw new ApiError(response.status, await response.json().catch(() => ({})), response.headers);
  return response;
}

async function requestJSON(path, query, options) {
  return (await request(path, query, options)).json().catch(() => { throw connectionLost(); });
}

const keyName = at => at.basin + "/" + at.stream;
const streamPath = at => "streams/" + encodeURIComponent(at.stream);
const recordsPath = at => streamPath(at) + "/records";

function streamHeaders(at) {
  const key = keys.get(keyName(at));
  // With Nova-Leave-Idle, a read that does not follow costs the server no write.
  return { "S2-Basin": at.basin, "S2-Format": "base64", "Nova-Leave-Idle": "true", ...(key && { "S2-Encryption-Key": key.text }) };
}

// clusterOf returns what a server says of its cluster in answer to "Nova-Cluster: ?".
const clusterOf = headers => new URLSearchParams(headers.get("Nova-Cluster") ?? "");

// lookUp returns a stream's id, and either its tail and origin or the refusal of a read. The origin changes with a restore,
// or when another cluster takes over the address: the same id and numbers may then stand for other records.
//
// It reads beyond the tail. That needs no other permission and fetches no object, and unlike any other read or a request
// for the tail, it does not create a missing stream in a basin that creates streams on reads.
async function lookUp(at, signal) {
  const headers = { ...streamHeaders(at), "Nova-Cluster": "?" };
  const refusal = await request(recordsPath(at), { seq_num: Number.MAX_SAFE_INTEGER, count: 1 }, { headers, signal })
    .then(() => new ApiError(0, { message: "the answer is not that of a Nova server" }), error => error);
  const id = refusal.headers.get("Nova-Stream-Id"), tail = refusal.body.tail?.seq_num;
  if (refusal.status !== 416) return { id, refusal };
  const origin = clusterOf(refusal.headers).get("id") + "/" + refusal.headers.get("Nova-Generation");
  return id || tail ? { id, tail, origin } : { id, refusal: new ApiError(404, { code: "stream_not_found" }) };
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

// readEvents yields { records, tail } for each event of a read. It fails unless the stream has the id. It calls onData
// whenever bytes arrive, because a long record can take long on a slow link. EventSource cannot send headers.
async function* readEvents(at, query, { signal, id, onData }) {
  const headers = { ...streamHeaders(at), Accept: "text/event-stream", ...(id && { "If-Match": id }) };
  const response = await request(recordsPath(at), query, { headers, signal });
  const reader = response.body.pipeThrough(new TextDecoderStream()).getReader();
  try {
    for (let rest = ""; ;) {
      const { value, done } = await reader.read().catch(() => ({ done: true }));
      signal.throwIfAborted();
      if (done) throw connectionLost();
      const events = (rest + value).split("\n\n");
      rest = events.pop();
      for (const event of events) {
        const data = event.slice(event.indexOf("data: ") + "data: ".length);
        if (data === "[DONE]") return;
        const parsed = JSON.parse(data, exactNumbers);
        if (event.startsWith("event: error")) throw new ApiError(0, parsed);
        yield { records: parsed.records ?? [], tail: parsed.tail };
      }
      onData(); // An error is no progress, and so does not shorten the pause before the next try.
    }
  } finally {
    reader.cancel().catch(() => {});
  }
}

