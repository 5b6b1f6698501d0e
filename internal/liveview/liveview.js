// Views that refresh themselves, and say how old they are.

const byId = id => document.getElementById(id);

// tabStorage keeps a token across reloads of this tab. It is null if the browser forbids that.
const tabStorage = (() => { try { return sessionStorage; } catch { return null; } })();

const overdueAfter = 5000; // milliseconds of silence after which a view says that it is out of date
const abandonAfter = 45_000; // and after which it sends its request again

// since counts a clock that was set back as time that has passed, so that no view waits for it to catch up.
const since = time => Math.abs(Date.now() - time);

function ageInWords(milliseconds) {
  const seconds = Math.floor(milliseconds / 1000);
  if (seconds < 120) return seconds + " s";
  return seconds < 7200 ? Math.floor(seconds / 60) + " min" : Math.floor(seconds / 3600) + " h";
}

// NoAnswer is the error of a request that is overdue, and still open.
class NoAnswer extends Error {
  message = "the server does not answer";
  temporary = true;
}

// View is a part of a page that loads again and again, also after a failure.
//
// Invariant: a view has at most one open request, and only that request can change it. So a late answer never
// replaces a newer one, and requests do not pile up at a slow server. A hidden tab begins no request.
class View {
  #running = false;
  #began = 0; // when it last began to run
  #request = null; // the AbortController of the open request
  #heard = 0; // when that request began, last delivered something, or ended
  #mayBeSilent = 0; // for how long it may be silent without being late
  #updated = null; // when what the view shows was true
  #failures = 0; // in a row

  // age is the element that says how old the view is. load(signal) fetches, and show gets its result. fail gets an
  // error instead. every is the pause between two loads, in milliseconds. With slowsTo, the pause grows up to that:
  // it is as long as the view has run.
  constructor({ age, load, show = () => {}, fail, every = 5000, slowsTo = 0 }) {
    Object.assign(this, { age, load, show, fail, every, slowsTo });
    setInterval(() => this.#tick(), 1000);
    document.addEventListener("visibilitychange", () => this.#tick());
  }

  // stop abandons the open request, and loads no more until the next refresh.
  stop() {
    this.#request?.abort();
    [this.#running, this.#request, this.#updated, this.#failures] = [false, null, null, 0];
    this.#showAge();
  }

  // refresh loads at once. It returns when the view shows the result, or has abandoned the request.
  async refresh() {
    this.#request?.abort();
    const { signal } = this.#request = new AbortController();
    if (!this.#running) this.#began = Date.now();
    [this.#running, this.#heard, this.#mayBeSilent] = [true, Date.now(), 0];
    try {
      const result = await this.load(signal);
      signal.throwIfAborted();
      this.confirm({ age: result?.age });
      this.show(result);
    } catch (error) {
      if (signal.aborted) return;
      this.#failures++;
      this.fail(error);
    }
    if (signal.aborted) return; // show or fail has stopped the view, or refreshed it.
    [this.#request, this.#heard] = [null, Date.now()];
    this.#showAge();
  }

  // confirm notes that the view was true age milliseconds ago. A load that never ends calls it for each
  // delivery, and says within what time the next one is due.
  confirm({ age = 0, nextWithin = 0 }) {
    [this.#updated, this.#heard, this.#mayBeSilent, this.#failures] = [Date.now() - age, Date.now(), nextWithin, 0];
    this.#showAge();
  }

  get #overdue() { return this.#request !== null && since(this.#heard) >= this.#mayBeSilent + overdueAfter; }

  #tick() {
    if (!this.#running || document.hidden) return;
    if (this.#overdue) {
      this.#failures ||= 1;
      this.fail(new NoAnswer());
    }
    const usual = Math.max(this.every, Math.min(this.#heard - this.#began, this.slowsTo));
    const pause = this.#failures ? Math.min(this.every, 500 * 2 ** this.#failures) : usual;
    if (since(this.#heard) >= (this.#request ? abandonAfter : pause)) this.refresh();
    this.#showAge();
  }

  #showAge() {
    const stale = this.#failures > 0;
    this.age.classList.toggle("wrong", stale);
    update(this.age, this.#updated === null ? "" : `${stale ? "Out of date: updated" : "Updated"} ${ageInWords(since(this.#updated))} ago`);
  }
}

// update is replaceChildren, but it changes only what differs. So the keyboard's focus, the user's selection and
// the scroll position stay where they are.
function update(parent, ...children) {
  const focused = document.activeElement, wanted = new DocumentFragment();
  const before = scrollY > 0 && focused !== document.body ? focused.getBoundingClientRect() : null;
  wanted.append(...children);
  updateChildren(parent, wanted);
  if (document.activeElement !== focused) focused.focus({ preventScroll: true }); // Its row has moved.
  // The browser keeps only the top of the window in place, so a part that grows below that would move the focus.
  if (before?.bottom > 0 && before.top < innerHeight && document.activeElement === focused) {
    scrollBy(0, focused.getBoundingClientRect().top - before.top);
  }
}

// identityOf says which old node a new one continues. A row goes by its name, so that the focused link still
// leads to the same place when a row appears above it.
function identityOf(node) {
  const name = node.matches?.("tr, li") ? node.querySelector("a, .name") : node;
  return [node.nodeName, node.id, name?.matches?.("a, .name") ? name.href ?? name.textContent : ""].join(" ");
}

function updateChildren(parent, wanted) {
  const old = Map.groupBy(parent.childNodes, identityOf);
  const nodes = [...wanted.childNodes].map(node => {
    const kept = old.get(identityOf(node))?.shift();
    if (kept) updateNode(kept, node);
    return kept ?? node;
  });
  for (const unwanted of [...old.values()].flat()) unwanted.remove();
  let next = parent.firstChild;
  for (const node of nodes) {
    if (node === next) next = next.nextSibling; else parent.insertBefore(node, next);
  }
}

function updateNode(node, wanted) {
  if (node.isEqualNode(wanted)) return;
  if (node instanceof CharacterData) return updateText(node, wanted.data);
  for (const name of node.getAttributeNames()) if (!wanted.hasAttribute(name)) node.removeAttribute(name);
  for (const { name, value } of wanted.attributes) node.setAttribute(name, value);
  updateChildren(node, wanted);
}

// updateText keeps the beginning and the end that both texts have, and any selection in them.
function updateText(node, text) {
  const old = node.data, shorter = Math.min(old.length, text.length);
  let front = 0, back = 0;
  while (front < shorter && old[front] === text[front]) front++;
  while (front + back < shorter && old.at(-1 - back) === text.at(-1 - back)) back++;
  node.replaceData(front, old.length - front - back, text.slice(front, text.length - back));
}

