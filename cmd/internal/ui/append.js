// Appending a record.

// drafts has the unsent record of each stream that the user has left, by basin/stream.
const drafts = new Map();

// switchDraft keeps an unsent record with the stream for which it was typed.
function switchDraft(from, to) {
  if (byId("body").value) drafts.set(keyName(from), { text: byId("body").value, format: byId("format").value });
  const draft = drafts.get(keyName(to));
  drafts.delete(keyName(to));
  byId("body").value = draft?.text ?? "";
  if (draft) byId("format").value = draft.format;
}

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
    if (where()) drafts.delete(keyName(at)); else body.value = "";
    say(status, `Appended record ${ack.start.seq_num}${where()}.`);
    // The append may have created the stream, or have gone to a new one of its name.
    if (!where()) reading.refresh();
  } catch (error) {
    const outcome = sent && error.undecided ? `The record may have been appended${where()}; look before you send it again` : `Not appended${where()}`;
    say(status, new Error(`${outcome}: ${explained(error).message}`));
  } finally {
    body.readOnly = false;
  }
};

