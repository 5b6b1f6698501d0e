// The lists of basins and streams.

const namesPerPage = 100;
const linkTo = place => "#" + new URLSearchParams(place);

// NameList is a list with a filter. The list is one stop for the Tab key, and the arrows move within it.
class NameList {
  names = [];
  #current = "";
  #loading = new AbortController();

  // kind is "basins" or "streams". placeOf returns the place that a name leads to.
  constructor(kind, placeOf) {
    Object.assign(this, { kind, placeOf, section: byId(kind) });
    [this.filter, this.list, this.status, this.more] = this.section.querySelectorAll("input, ul, p, button");
    this.filter.oninput = () => this.load();
    this.more.onclick = async () => {
      const shown = this.names.length;
      await this.load(this.names.at(-1));
      this.list.children[shown]?.firstChild.focus();
    };
    this.section.onkeydown = event => this.#press(event);
  }

  #press(event) {
    const stops = [this.filter, ...this.list.querySelectorAll("a")];
    const step = { ArrowDown: 1, ArrowUp: -1 }[event.key];
    if (step && stops.includes(event.target)) {
      event.preventDefault();
      stops[stops.indexOf(event.target) + step]?.focus();
    } else if (event.key === "Enter" && event.target === this.filter && !event.isComposing) {
      // A token may be allowed to use a name that it cannot list.
      const name = this.names.find(name => name.startsWith(this.filter.value)) ?? this.filter.value;
      if (name) location.hash = linkTo(this.placeOf(name));
    }
  }

  clear() {
    this.#loading.abort();
    this.names = [];
    this.list.replaceChildren();
    this.more.hidden = true;
    say(this.status, "");
  }

  // load shows the first page, or adds the page after a name.
  async load(after) {
    this.#loading.abort();
    const { signal } = this.#loading = new AbortController();
    const query = { prefix: this.filter.value, limit: namesPerPage, ...(after && { start_after: after }) };
    try {
      const page = await requestJSON(this.kind, query, { headers: this.kind === "streams" ? { "S2-Basin": place.basin } : {}, signal });
      if (signal.aborted) return;
      if (!after) this.clear();
      for (const item of page[this.kind]) this.#add(item);
      this.more.hidden = !page.has_more;
      say(this.status, this.names.length ? "" : query.prefix ? "No name has this prefix." : `No ${this.kind} to show.`);
      this.select(this.#current);
    } catch (error) {
      if (signal.aborted) return;
      if (!after) this.clear();
      say(this.status, error.status === 403 ? `The token may not list these ${this.kind}. Type a name and press Enter.` : explained(error));
    }
  }

  #add({ name, cipher, deleted_at }) {
    const link = element("a", { href: linkTo(this.placeOf(name)) }, visible(name));
    if (cipher) link.append(tag("encrypted"));
    if (deleted_at) link.append(tag("deleting"));
    this.names.push(name);
    this.list.append(element("li", {}, link));
  }

  select(name) {
    this.#current = name;
    const chosen = this.names.indexOf(name);
    this.list.querySelectorAll("a").forEach((link, i) => {
      link.setAttribute("aria-current", i === chosen);
      link.tabIndex = i === Math.max(chosen, 0) ? 0 : -1;
    });
  }
}

