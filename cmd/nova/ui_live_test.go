package main

import (
	"fmt"
	"net/url"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"

	"nova/internal/testkit/tier"
)

func TestThePageForStreamsStaysTrue(t *testing.T) {
	tier.Tools(t)
	t.Parallel()
	newSite(t, "/ui/").steps(
		(*site).isNamedInTheLog, (*site).doesAFirstJobByKeyboard, (*site).dropsADeletedStream, (*site).deletesNoSuccessor,
		(*site).cancelsASlowDeletion, (*site).offersTheUndoAfterALostAnswer, (*site).keepsADraftWithItsStream, (*site).cutsNoEmoji,
		(*site).pagesBackDuringASlowRead, (*site).refreshesTheList, (*site).fitsAPhone, (*site).recoversFromARestart,
		(*site).noticesAFrozenServer, (*site).dropsTheRecordsOfAnotherCluster,
	)
}

func TestThePageForStreamsExplainsAWrongToken(t *testing.T) {
	tier.Tools(t)
	t.Parallel()
	tokens := filepath.Join(t.TempDir(), "tokens")
	admin := tokenIn(t, tokens, asAdministrator)
	s := newSite(t, "/ui/", "--tokens", tokens)
	s.enter("#token", "wrong")
	s.shows("#basins p", "The token is unknown, expired or revoked: enter another above")
	s.holds("no request with the same token", requestsWithin(60)+" == 0")
	s.enter("#token", admin)
	s.shows("#basins li", "nova-default")
	s.hasNoFaults()
}

// requestsWithin is a script that moves the manual clock, and counts the requests that the page begins meanwhile.
func requestsWithin(seconds int) string {
	return fmt.Sprintf(`(() => {
		const original = fetch;
		let n = 0;
		window.fetch = (...args) => (n++, original(...args));
		passSeconds(%d);
		window.fetch = original;
		return n;
	})()`, seconds)
}

// openStream opens a stream of the default basin, at a sequence number if one is given.
func (s *site) openStream(name string, from ...string) {
	s.Helper()
	s.goTo(url.Values{"basin": {"nova-default"}, "stream": {name}, "seq_num": from}.Encode())
	s.shows("h1", "nova-default / "+name)
}

func (s *site) makeStream(name, lines string) {
	s.runs("", "stream create", name)
	s.runs(lines, "stream append", name)
}

func (s *site) isNamedInTheLog() { s.process.Await(`for=clients address=\S+ page=/ui/`) }

// The user creates, appends, follows and deletes without a pointer, and a shell undoes the deletion.
func (s *site) doesAFirstJobByKeyboard() {
	const name = "-it's $(true) <b>\u202e "
	s.shows("#streams p", "No streams yet.")
	s.tabTo("#new-stream")
	s.press("Enter", "\r")
	s.write(strings.Repeat("x", 513))
	s.press("Enter", "\r")
	s.says("#create .wrong", "512")
	s.isAccessible("ui-create")
	s.enter("#new-name", name)
	s.says("#reading", "no records yet")
	s.write("hello")
	s.press("Enter", "\r")
	s.shows(recordCells, "hello")
	s.runs("world", "stream append", "--", name)
	s.shows(recordCells, "hello", "world")

	s.tabTo("#delete-stream")
	s.press("Enter", "\r")
	s.says("dialog[open]", "Delete nova-default/-it's")
	s.isAccessible("ui-delete")
	s.press("Enter", "\r") // The focus begins on Cancel.
	s.holds("the button that was pressed", `!$("dialog[open]") && document.activeElement.id == "delete-stream"`)
	s.prints("hello\nworld\n", "stream read --server "+s.server, "--", name)

	s.press("Enter", "\r")
	s.tabTo("#delete .danger")
	s.press("Enter", "\r")
	s.says(".notice:focus", "is deleted. To undo this, run the command below before")
	s.eventually("no record and no stream", `texts("tbody tr, #streams li") == "" && texts("#reading").includes("was deleted")`)
	s.eventually("that this is current, and that there is nothing to delete", `!$(".age.wrong") && $("#delete-stream").ariaDisabled == "true"`)
	s.isAccessible("ui-undo")
	s.undoesByShell()
	s.eventually("the records again", `texts("tbody td:last-child") == "hello|world"`)
}

// undoesByShell runs the command of the page's notice, and dismisses that.
func (s *site) undoesByShell() {
	self, err := os.Executable()
	noError(s.T, err)
	line := s.b.run(`texts(".notice code")`)
	shell := exec.CommandContext(s.Context(), "bash", "-c", `nova() { "$0" "$@"; }; `+line, self)
	shell.Env = command(s.T).Env
	if out, err := shell.CombinedOutput(); err != nil {
		s.Fatalf("%s: %v\n%s", line, err, out)
	}
	s.enter(".notice button", "")
	s.shows(".notice")
}

func (s *site) dropsADeletedStream() {
	s.runs("", "basin set nova-default --create-on-read")
	s.makeStream("reborn", "old")
	s.openStream("reborn")
	s.shows(recordCells, "old")
	s.runs("", "stream delete reborn")
	s.eventually("that the stream is gone", `texts("#reading").includes("was deleted") && texts("tbody tr") == ""`)
	s.b.run(`performance.clearResourceTimings()`)
	s.eventually("further reads", `performance.getEntriesByType("resource").filter(r => r.name.includes("/reborn/records")).length > 2`)
	if listed := s.runs("", "stream ls reborn"); strings.Contains(listed, "reborn") {
		s.Errorf("the page's reads have created the stream again: %s", listed)
	}

	s.runs("", "stream create reborn")
	s.enter("#body", "new")
	s.shows(recordCells, "new")
	s.says("#reading", "This is a new stream: the earlier one of this name was deleted. Following")

	// A page that does not follow misses the time in which no stream has the name.
	s.openStream("reborn", "0")
	s.says("#reading", "Records 0 to 0.")
	s.runs("", "stream delete reborn")
	s.makeStream("reborn", "third\nand more")
	s.eventually("only the newest stream's records", `texts("tbody td:last-child") == "third|and more"`)
}

func (s *site) deletesNoSuccessor() {
	s.enter("#delete-stream", "")
	s.runs("", "stream delete reborn")
	s.makeStream("reborn", "unseen")
	s.eventuallySays(recordCells, "unseen")
	s.enter("#delete .danger", "")
	s.says(".notice", "was already deleted. This page knows no time")
	s.shows(".notice code")
	s.enter(".notice button", "")
	s.prints("unseen\n", "stream read reborn --server "+s.server)
}

func (s *site) cancelsASlowDeletion() {
	caught, release := s.holdAnswers(`basins\?limit=1$`)
	s.b.run(`{
		const original = fetch;
		window.methods = [];
		window.fetch = (url, options) => {
			methods.push(options.method);
			return original(url, options).finally(() => setTimeout(() => window.answered ||= url.endsWith("basins?limit=1")));
		};
	}`)
	s.enter("#delete-stream", "")
	s.enter("#delete .danger", "")
	caught(1)
	s.b.run(`window.closing = new Promise(done => $("#delete").addEventListener("close", () => done(0))); 0`)
	s.press("Escape", "")
	s.b.run("closing")
	release()
	s.b.await("the answer that the deletion has waited for", `window.answered`)
	s.holds("no deletion", `!methods.includes("DELETE")`)
}

func (s *site) offersTheUndoAfterALostAnswer() {
	caught, release := s.holdAnswers(`^DELETE`)
	s.enter("#delete-stream", "")
	s.enter("#delete .danger", "")
	caught(1)
	// Chromium may repeat a request once whose connection breaks.
	awaitCondition(s.T, "the page gives up", func() bool {
		s.proxy.CloseClientConnections()
		return s.b.run(`texts(".notice")`) != ""
	})
	release()
	s.says(".notice", "may have been deleted")
	s.undoesByShell()
	s.prints("unseen\n", "stream read reborn --server "+s.server)
}

func (s *site) keepsADraftWithItsStream() {
	s.makeStream("other", "one")
	s.tabTo("#body")
	s.write("for reborn")
	s.openStream("other")
	s.holds("an empty field", `$("#body").value == ""`)
	s.openStream("reborn")
	s.holds("the unsent record", `$("#body").value == "for reborn"`)
}

func (s *site) cutsNoEmoji() {
	before := strings.Repeat("x", 497)
	s.makeStream("emoji", before+"👨‍👩‍👧 and more\n"+before+"xx😀")
	s.openStream("emoji")
	s.shows(recordCells, before+"…Show all", before+"xx…Show all")
}

func (s *site) pagesBackDuringASlowRead() {
	s.makeStream("long", strings.Repeat("a record\n", 1000))
	s.openStream("long", "500")
	s.shows("#reading", "Records 500 to 599.")
	caught, release := s.holdAnswers(`seq_num=400`)
	s.enter("#older", "")
	caught(1)
	s.enter("#older", "")
	s.shows("#reading", "Records 300 to 399.")
	release()
	s.runs("one more", "stream append long")
	s.eventuallySays("#tail", "1001")
	s.holds("the newer page alone", `$("tbody").rows.length == 100 && $("tbody td").textContent == "300"`)
}

// A refresh adds and removes names, also beyond the first page, and leaves the user where they are.
func (s *site) refreshesTheList() {
	s.runs("", "basin set nova-default --create-on-read=false")
	for i := range 110 {
		s.runs("", "stream create", fmt.Sprintf("many/%03d", i))
	}
	s.eventuallySays("#streams li", "many/090")
	s.enter("#streams .scroll button", "")
	s.says("#streams li", "many/109")
	s.b.run(`{
		window.link = [...document.querySelectorAll("#streams a")].find(a => a.textContent == "many/105");
		link.focus();
		getSelection().selectAllChildren(link);
		window.linkTop = link.getBoundingClientRect().top;
		$("#records").scrollTop = 700;
	}`)
	s.runs("", "stream create above")
	s.runs("", "stream delete many/109")
	s.eventually("the changes", `texts("#streams li").includes("above") && !texts("#streams li").includes("many/109")`)
	s.holds("the same focus, selection and scroll positions", `document.activeElement == link && getSelection().toString() == "many/105" &&
		Math.abs(link.getBoundingClientRect().top - linkTop) < 2 && $("#records").scrollTop == 700`)

	caught, release := s.holdAnswers(`prefix=m&`)
	s.press("/", "/")
	s.write("m")
	caught(1)
	s.write("any/108")
	s.shows("#streams li", "many/108")
	release()
	s.runs("", "stream create many/1080")
	s.eventually("the names of the newer filter", `texts("#streams li") == "many/108|many/1080"`)
}

func (s *site) fitsAPhone() {
	s.isAccessible("ui")
	for _, window := range []size{phone, phoneOnItsSide} {
		s.resize(window)
		s.holds("records in half of the window, and every control", `$("#records").clientHeight > innerHeight / 2 &&
			[...document.querySelectorAll("main :is(a, button, textarea)")].every(e => e.getBoundingClientRect().bottom <= innerHeight)`)
	}
	s.enter("#back", "")
	s.b.await("the lists", `$("nav").checkVisibility()`)
	s.isAccessible("ui-lists")
}

// isCurrent is a script that says whether all three views are up to date.
const isCurrent = `!$(".wrong:not(dialog *)") && [...document.querySelectorAll(".age")].every(age => /^Updated \d+ s ago$/.test(age.textContent))`

func (s *site) recoversFromARestart() {
	s.openStream("long", "300")
	s.shows("#reading", "Records 300 to 399.")
	s.process.Kill()
	s.eventually("the outage in each view", `texts(".age.wrong").match(/Out of date: updated/g)?.length == 3`)
	s.says("#streams li", "many/108")
	s.enter("#newer", "")
	s.says("#reading", "The connection to the server failed. Trying again…")
	s.start()
	s.eventually("the page that was asked for", `texts("#reading") == "Records 400 to 499." && `+isCurrent)
}

func (s *site) noticesAFrozenServer() {
	s.enter("#follow", "")
	s.says("#reading", "Following")
	thaw := s.freeze()
	s.impatientlySays("#streams p", "The server does not answer")
	s.says("#streams .age", "Out of date: updated")
	s.impatientlySays("#reading", "The server does not answer")
	s.shows("#reading-age", "Out of date: updated 20 s ago") // It has missed a ping.
	thaw()
	s.runs("after the thaw", "stream append long")
	s.eventually("the new record", `texts("tbody tr:last-child").includes("after the thaw") && `+isCurrent)
}

// A new cluster gives its first stream the same id as the old one did.
func (s *site) dropsTheRecordsOfAnotherCluster() {
	for _, record := range []string{"of one cluster", "of the next"} {
		s.process.Kill()
		s.args[2] = s.TempDir()
		s.start()
		s.makeStream("long", record)
		s.eventually("only its own record", fmt.Sprintf(`texts("tbody td:last-child") == %q`, record))
	}
}
