// S2's client for TypeScript, with default retries, appends and follows until stdin ends. The
// argument is the URL of a balancer, whose servers restart meanwhile. An error, or a record that is
// stored twice, ends the process.
import assert from "node:assert/strict";
import { AppendInput, AppendRecord, S2 } from "@s2-dev/streamstore";

const address = process.argv[2];
let starting = 0;

let running = true;
process.stdin.on("end", () => (running = false)).resume();

async function work(transport, inSession, n) {
	const basin = new S2({ accessToken: "any", endpoints: { account: address, basin: address } }).basin("nova-default");
	const name = `${transport}-${inSession ? "session" : "unary"}-${n}`;
	starting++;
	await basin.streams.create({ stream: name });
	if (--starting === 0) console.log("started");
	const stream = basin.stream(name, { forceTransport: transport });
	const session = inSession && (await stream.appendSession());
	const follower = (await stream.readSession({ start: { from: { seqNum: 0 } } }))[Symbol.asyncIterator]();
	let [sent, slowest] = [0, 0];
	for (; running; sent++) {
		const [input, began] = [AppendInput.create([AppendRecord.string({ body: `${sent}` })]), Date.now()];
		const ack = await (session ? (await session.submit(input)).ack() : stream.append(input));
		slowest = Math.max(slowest, Date.now() - began);
		assert.equal(ack.start.seqNum, sent);
		assert.equal((await stream.checkTail()).tail.seqNum, sent + 1);
		const record = (await follower.next()).value;
		assert.deepEqual([record.seqNum, record.body], [sent, `${sent}`]);
		await new Promise((resolve) => setTimeout(resolve, 50));
	}
	console.log(`ok  ${name}: ${sent} appends, the slowest in ${slowest} ms`);
}

await Promise.all([0, 1].flatMap((n) => ["fetch", "s2s"].flatMap((transport) => [work(transport, false, n), work(transport, true, n)])));
process.exit(0);
