// Runs the script of the manual's web page for one more viewer than there are places. The arguments are the
// script, and a token for each viewer. It ends once all but the last have shown the record "done".
import assert from "node:assert/strict";

const [script, ...tokens] = process.argv.slice(2);
const page = new (async () => {}).constructor("fetch", "log", "problem", script);

function view(token) {
	const [opened, done] = [{}, {}];
	for (const event of [opened, done]) event.promise = new Promise((resolve) => (event.resolve = resolve));
	const fetchFromPage = (url, options) => (url === "/token" ? Promise.resolve(new Response(token)) : fetch(url, options));
	const problem = {
		set textContent(text) {
			opened.resolve(`${text}`);
		},
	};
	page(fetchFromPage, { append: (body) => body === "done" && done.resolve() }, problem);
	return { problem: opened.promise, done: done.promise };
}

const viewers = tokens.slice(1).map(view);
for (const viewer of viewers) assert.equal(await viewer.problem, "");
assert.match(await view(tokens[0]).problem, /open-requests=/);
console.log("started");
await Promise.all(viewers.map((viewer) => viewer.done));
console.log("shown");
process.exit(0);
