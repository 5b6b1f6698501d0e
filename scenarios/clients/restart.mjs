// S2's client for TypeScript, with default retries, appends and follows until stdin ends. The
// arguments are the URLs of stars, which restart meanwhile. Any error ends the process.
import assert from "node:assert/strict";
import net from "node:net";
import { AppendInput, AppendRecord, S2 } from "@s2-dev/streamstore";

// A TCP load balancer: each connection goes to the next star that accepts it.
const stars = process.argv.slice(2).map((url) => new URL(url));
let turn = 0;
function connect(near) {
	const star = stars[turn++ % stars.length];
	const retry = () => near.destroyed || connect(near);
	const far = net.connect(Number(star.port), star.hostname, () => {
		far.off("error", retry).on("error", () => near.destroy());
		near.on("close", () => far.destroy()).pipe(far).pipe(near);
	});
	far.on("error", retry);
}
const balancer = net.createServer((near) => connect(near.on("error", () => near.destroy())));
await new Promise((resolve) => balancer.listen(0, "127.0.0.1", resolve));
const address = `http://127.0.0.1:${balancer.address().port}`;

let running = true;
process.stdin.on("end", () => (running = false)).resume();

async function work(transport, inSession, n) {
	const basin = new S2({ accessToken: "any", endpoints: { account: address, basin: address } }).basin("nova-default");
	const name = `${transport}-${inSession ? "session" : "unary"}-${n}`;
	await basin.streams.create({ stream: name });
	const stream = basin.stream(name, { forceTransport: transport });
	const session = inSession && (await stream.appendSession());
	const follower = (await stream.readSession({ start: { from: { seqNum: 0 } } }))[Symbol.asyncIterator]();
	let [sent, read, slowest] = [0, 0, 0];
	for (; running; sent++) {
		const [input, began] = [AppendInput.create([AppendRecord.string({ body: `${sent}` })]), Date.now()];
		const ack = await (session ? (await session.submit(input)).ack() : stream.append(input));
		slowest = Math.max(slowest, Date.now() - began);
		assert((await stream.checkTail()).tail.seqNum >= ack.end.seqNum);
		let record; // A retry may have appended the record twice.
		while (read < ack.end.seqNum) {
			record = (await follower.next()).value;
			assert.equal(record.seqNum, read++);
		}
		assert.equal(record.body, `${sent}`);
	}
	console.log(`ok  ${name}: ${sent} appends, ${read - sent} repeated, the slowest in ${slowest} ms`);
}

await Promise.all([0, 1, 2].flatMap((n) => ["fetch", "s2s"].flatMap((transport) => [work(transport, false, n), work(transport, true, n)])));
process.exit(0);
