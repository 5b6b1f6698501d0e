// Names and records become text nodes. The page's policy forbids parsing any string as HTML.

function element(name, properties, ...children) {
  const e = Object.assign(document.createElement(name), properties);
  e.append(...children);
  return e;
}

const tag = (...children) => element("span", { className: "tag" }, ...children);
const kindTag = text => element("span", { className: "tag kind" }, text);

// say sets a status line to a text or an error.
function say(line, message) {
  const wrong = message instanceof Error;
  line.classList.toggle("wrong", wrong);
  if (wrong) message = message.message.replace(/^./, first => first.toUpperCase());
  if (line.textContent !== message) line.textContent = message; // Screen readers announce each change.
}

// These characters are invisible, or reorder their neighbours.
const hiddenCharacters = /([\0-\x08\x0b-\x1f\x7f-\x9f\u061c\u200b\u200e\u200f\u2028-\u202e\u2066-\u2069\ufeff]+)/;
const escapeOf = c => c === "\r" ? "\\r" : "\\u" + c.charCodeAt(0).toString(16).padStart(4, "0");

// visible returns a text with its hidden characters as escapes.
function visible(text) {
  const all = element("bdi", { dir: "ltr" });
  text.split(hiddenCharacters).forEach((part, i) => all.append(i % 2 ? element("span", { className: "escape" }, [...part].map(escapeOf).join("")) : part));
  return all;
}

function fromBase64(text) {
  const binary = atob(text), bytes = new Uint8Array(binary.length);
  for (let i = 0; i < bytes.length; i++) bytes[i] = binary.charCodeAt(i);
  return bytes;
}

const toBase64 = text => btoa(Array.from(new TextEncoder().encode(text), byte => String.fromCharCode(byte)).join(""));
const toHex = bytes => Array.from(bytes, byte => byte.toString(16).padStart(2, "0")).join(" ");
const count = (n, noun) => `${n.toLocaleString("en")} ${noun}${n === 1 ? "" : "s"}`;
const utf8 = new TextDecoder("utf-8", { fatal: true, ignoreBOM: true });

// textOf returns null for binary data: invalid UTF-8, or control characters other than white space and escape.
function textOf(bytes) {
  try {
    const text = utf8.decode(bytes);
    return /[\0-\x08\x0e-\x1a\x1c-\x1f]/.test(text) ? null : text;
  } catch {
    return null;
  }
}

// So much of a record is shown until the user asks for all of it.
const preview = { characters: 500, lines: 8, bytes: 32, headers: 8 };

// wholeCharacters returns at most so many UTF-16 units of a longer text. It does not cut through an emoji, or part an accent from its letter.
const wholeCharacters = (text, most) => text.slice(0, new Intl.Segmenter().segment(text.slice(0, most + 2)).containing(most).index);

// content returns the elements of a record's headers and body.
function content(record, whole) {
  let cut = false;
  const upTo = (all, most) => {
    if (whole || all.length <= most) return all;
    cut = true;
    return typeof all === "string" ? wholeCharacters(all, most) : all.slice(0, most);
  };
  const show = bytes => {
    const text = textOf(bytes);
    if (text === null) return [kindTag("binary, " + count(bytes.length, "byte")), toHex(upTo(bytes, preview.bytes))];
    return [visible(upTo(upTo(text, preview.characters).split("\n"), preview.lines).join("\n"))];
  };
  const headers = record.headers ?? [], body = fromBase64(record.body ?? "");
  if (headers.length === 1 && headers[0][0] === "") {
    const command = atob(headers[0][1]);
    if (command === "trim" && body.length === 8) return [kindTag("trim"), "below " + new DataView(body.buffer).getBigUint64(0)];
    return [kindTag(command), ...show(body)];
  }
  const all = upTo(headers, preview.headers).map(([name, value]) => tag(...show(fromBase64(name)), ": ", ...show(fromBase64(value))));
  all.push(...(body.length ? show(body) : [kindTag("empty")]));
  if (cut) all.push("…", element("button", { onclick: event => expand(event.target.parentElement, record) }, "Show all"));
  return all;
}

function expand(cell, record) {
  cell.replaceChildren();
  for (const part of content(record, true)) cell.append(part); // There may be too many for one call.
  byId("records").focus({ preventScroll: true });
}

// shellWord quotes a text for a shell, as remedy.ShellWord does in Go.
function shellWord(text) {
  if (/^[\w/.:,-][\w/.:,~=-]*$/.test(text)) return text;
  if (!/[\p{C}\p{Z}]/u.test(text.replaceAll(" ", ""))) return `'${text.replaceAll("'", "'\\''")}'`;
  const escaped = byte => byte < 0x20 || byte > 0x7e || "'\\!".includes(String.fromCharCode(byte)) ? "\\x" + toHex([byte]) : String.fromCharCode(byte);
  return `$'${Array.from(new TextEncoder().encode(text), escaped).join("")}'`;
}

// timeOf leaves a timestamp beyond the year 9999 as a number: clients may use any unit.
function timeOf(timestamp) {
  return timestamp < Date.UTC(10000, 0) ? new Date(timestamp).toISOString().replace("T", " ").slice(0, -1) : String(timestamp);
}

function rowOf(record) {
  return element("tr", {}, element("td", {}, String(record.seq_num)), element("td", {}, timeOf(record.timestamp)), element("td", {}, ...content(record, false)));
}

