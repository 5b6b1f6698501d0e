package main

import (
	"testing"

	"nova/internal/testkit/tier"
)

func TestTheConsoleStaysTrue(t *testing.T) {
	tier.Tools(t)
	t.Parallel()
	newSite(t, "/console/#100%").steps(
		(*site).takesAnyQuestion, (*site).keepsTheUsersPlace, (*site).dropsALateAnswer, (*site).refreshesTheAnswer,
		(*site).keepsTheTimeOfErasure, (*site).showsAnOutage, (*site).asksEverMoreRarely, (*site).boundsItsRequests,
	)
}

func (s *site) takesAnyQuestion() {
	s.says("#answer", "100%")
	s.shows("#answer .verdict", "there is nothing of this name")
	s.makeStream("ends in a space ", "one")
	s.eventuallySays("#list", "ends in a space")
	s.enter("#list a", "")
	s.shows("#answer .name", "nova-default/ends in a space ")
	s.says("#answer .verdict", "alive")

	s.makeStream("orders", "one\ntwo")
	s.enter("#ask input", " orders@1 ")
	s.shows("#answer .name", "nova-default/orders@1")
	s.eventually("all parts", `$("#answer canvas") != null && texts("#list").includes("orders") && texts("#basins td") != "" && $("#health.healthy") != null`)
	s.isAccessible("console")
}

func (s *site) keepsTheUsersPlace() {
	s.b.run(`$("#ask input").focus()`)
	s.tabTo("#begin", func() {
		s.b.run(`window.focused = document.activeElement`)
		s.b.run(`Promise.all([cluster, streams, basins, why].map(view => view.refresh())).then(() => 0)`)
		s.holds("the focus where it was", `document.activeElement == focused || !focused.isConnected && focused.matches("#answer a")`)
	})
	s.tabTo(`#list a[href$="orders"]`)
	s.b.run(`window.link = document.activeElement; getSelection().selectAllChildren(link); window.linkTop = link.getBoundingClientRect().top`)
	s.runs("three", "stream append orders")
	s.runs("", "stream create zebra")
	s.runs("", "stream create above")
	s.eventually("the changes", `texts("#list").includes("above") && link.closest("tr").cells[1].textContent == "3"`)
	s.holds("the same focus", `document.activeElement == link`)
	s.holds("the same selection", `getSelection().toString() == "nova-default/orders"`)
	const linkStays = `scrollY > 0 && Math.abs(link.getBoundingClientRect().top - linkTop) < 2`
	s.holds("the link at the same height", linkStays)

	// The browser itself keeps only the top of the window in place, but a section between that and the link may grow.
	s.b.run(`update($("#space"), ...$("#space").cloneNode(true).childNodes, Object.assign(document.createElement("pre"), {textContent: "a\nb\nc\nd"}))`)
	s.holds("the link at the same height below a longer section", linkStays)
}

func (s *site) dropsALateAnswer() {
	caught, release := s.holdAnswers(`what=above`)
	s.goTo("above")
	caught(1)
	s.goTo("zebra")
	s.shows("#answer .name", "nova-default/zebra")
	release()
	s.pass(3)
	s.shows("#answer-age", "Updated 3 s ago")
	s.shows("#answer .name", "nova-default/zebra")
}

func (s *site) refreshesTheAnswer() {
	s.goTo("orders")
	s.shows("#answer .name", "nova-default/orders")
	s.says("#answer .verdict", "alive")
	s.enter("#begin", "")
	s.b.run(`$("#ask input").value = "half a questi"`)
	s.runs("", "stream delete orders")
	s.eventuallySays("#answer .verdict", "deleted: its bytes may remain until about")
	s.holds("what the user has typed", `$("#ask input").value == "half a questi"`)
}

// keepsTheTimeOfErasure watches the deleted stream. A whole erasure takes half an hour, so prod/status follows it in
// simulated time.
func (s *site) keepsTheTimeOfErasure() {
	const until = `Date.parse(texts("#answer .verdict").split(" ").at(-1))`
	for range 2 {
		s.b.run(`window.promised = ` + until + `; window.asOf = texts("#health time")`)
		s.eventually("a later status", `texts("#health time") != asOf`)
		s.b.run(`why.refresh()`)
		s.holds("no later time", until+` <= promised || texts("#answer").includes("has overdue work")`)
	}
	s.does("", 0, "", "pause trimcheck --for 72h --reason test --data", s.args[2])
	s.b.run(`why.refresh()`)
	s.says("#answer", "deletion is paused until")
	s.holds("a time after the pause", until+` > promised + 24 * 3600000`)
}

// consoleIsCurrent is a script that says whether all four views are up to date.
const consoleIsCurrent = `!$(".no-answer, .age.wrong") && $("#answer .verdict") != null && texts(".age").match(/Updated/g).length == 4`

func (s *site) showsAnOutage() {
	s.eventually("every view", consoleIsCurrent)
	thaw := s.freeze()
	s.b.run(`void cluster.refresh()`) // No earlier answer is on its way.
	s.pass(5)
	s.says("h1", "The status is overdue")
	s.says("#status-age", "Out of date: updated")
	s.isAccessible("console-frozen")
	thaw()
	s.eventually("every view after the thaw", consoleIsCurrent)

	s.process.Kill()
	s.goTo("zebra")
	s.says("#answer", "There is no answer: the connection to the process failed")
	s.eventuallySays("h1", "This process does not answer")
	s.start()
	s.eventually("every view after the restart", consoleIsCurrent)
	s.shows("#answer .name", "nova-default/zebra")
}

// An answer costs requests to the buckets, so a forgotten tab must not ask often.
func (s *site) asksEverMoreRarely() {
	s.b.run(`(async () => {
		const { load } = why, answer = await load();
		for (const view of [cluster, streams, basins]) view.stop();
		window.asked = 0;
		why.load = () => (asked++, answer);
		showQuestion();
		for (let second = 0; second < 3600; second++) await passSeconds(1);
		why.load = load;
		showAll();
		return 0;
	})()`)
	s.holds("about a dozen questions in an hour", `asked >= 10 && asked <= 14`)
	s.eventually("every view", consoleIsCurrent)
}

// Requests do not pile up at a server that does not answer, and a hidden tab sends none.
func (s *site) boundsItsRequests() {
	defer s.freeze()()
	s.holds("one request for each view, and a repetition after 45 s", "[4, 5, 6, 7, 8].includes("+requestsWithin(60)+")")
	s.b.run(`Object.defineProperty(document, "hidden", {value: true}) && 0`)
	s.holds("no request while it is hidden", requestsWithin(600)+" == 0")
}
