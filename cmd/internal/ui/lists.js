// The lists of basins and streams.

const namesPerPage = 100; // that "Show more" adds
const namesPerRequest = 1000; // the API's limit
const linkTo = place => "#" + new URLSearchParams(place);

// NameList is a list with a filter. The list is one stop for the Tab key, and the arrows move within it.
class NameList {
  #items = [];
  #current = "";
  #wanted = namesPerPage; // how many names it shows at most

  // kind is "basins" or "streams". placeOf returns the place that a name leads to. none is what an empty list says.
  // onShow is called after each answer.
  constructor(kind, { placeOf, none, onShow }) {
    Object.assign(this, { kind, placeOf, none, onShow, section: byId(kind) });
    [this.filter, this.list, this.status, this.more] = this.section.querySelectorAll("input, ul, p, .scroll button");
    this.view = new View({
      age: this.section.querySelector(".age"), load: signal => this.#load(signal), show: page => this.#show(page), fail: error => this.#fail(error),
    });
    this.filter.oninput = () => {
      this.#wanted = namesPerPage;
      this.view.refresh();
    };
    this.more.onclick = async () => {
      const shown = this.#items.length;
      this.#wanted = shown + namesPerPage;
      await this.view.refresh();
      if ([this.more, document.body].includes(document.activeElement)) this.list.children[shown]?.firstChild.focus();
    };
    this.section.onkeydown = event => this.#press(event);
  }

  get names() { return this.#items.map(item => item.name); }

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
    this.view.stop();
    [this.#items, this.#wanted] = [[], namesPerPage];
    this.#draw();
    this.more.hidden = true;
    say(this.status, "");
  }

  async #load(signal) {
    const items = [], prefix = this.filter.value, headers = this.kind === "streams" ? { "S2-Basin": place.basin } : {};
    for (; ;) {
      const limit = Math.min(this.#wanted - items.length, namesPerRequest);
      const page = await requestJSON(this.kind, { prefix, limit, start_after: items.at(-1)?.name ?? "" }, { headers, signal });
      items.push(...page[this.kind]);
      if (!page.has_more || !page[this.kind].length || items.length >= this.#wanted) return { items, more: page.has_more };
    }
  }

  #show({ items, more }) {
    this.#items = items;
    this.#draw();
    this.more.hidden = !more;
    say(this.status, items.length ? "" : this.filter.value ? "No name has this prefix." : this.none);
    this.onShow?.();
  }

  #fail(error) {
    if (error.refusesToken) this.clear();
    if (error.missing) {
      this.view.confirm({});
      this.#show({ items: [], more: false });
    }
    say(this.status, error.status === 403 ? `The token may not list these ${this.kind}. Type a name and press Enter.` : whileRetrying(error));
  }

  select(name) {
    this.#current = name;
    this.#draw();
  }

  #draw() {
    const chosen = this.names.indexOf(this.#current);
    update(this.list, ...this.#items.map(({ name, cipher, deleted_at }, i) => {
      const link = element("a", { href: linkTo(this.placeOf(name)), ariaCurrent: i === chosen, tabIndex: i === Math.max(chosen, 0) ? 0 : -1 }, visible(name));
      if (cipher) link.append(tag("encrypted"));
      if (deleted_at) link.append(tag("deleting"));
      return element("li", {}, link);
    }));
  }
}

