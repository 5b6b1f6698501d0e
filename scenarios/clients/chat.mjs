// S2's client for TypeScript, with default retries, writes 40 answers word by word until stdin ends,
// and follows each. The argument is the URL of a single server, which restarts meanwhile. An error, or
// a word that is missing or repeated, ends the process.
import assert from "node:assert/strict";
import { AppendInput, AppendRecord, S2 } from "@s2-dev/streamstore";

const [address, answers] = [process.argv[2], 40];
const basin = new S2({ accessToken: "any", endpoints: { account: address, basin: address } }).basin("nova-default");

let [running, starting] = [true, answers];
process.stdin.on("end", () => (running = false)).resume();

async function write(stream) {
	const [session, acks] = [await stream.appendSession(), []];
	const submit = async (body) => acks.push((await session.submit(AppendInput.create([AppendRecord.string({ body })]))).ack());
	while (running) {
		await submit(`${acks.length}`);
		await new Promise((resolve) => setTimeout(resolve, 100));
	}
	await submit("end");
	return (await Promise.all(acks)).length - 1;
}

async function follow(stream) {
	let words = 0;
	for await (const record of await stream.readSession({ start: { from: { seqNum: 0 } } })) {
		if (record.body === "end") return words;
		assert.equal(record.body, `${words++}`);
		if (words === 1 && --starting === 0) console.log("started");
	}
}

async function answer(_, n) {
	await basin.streams.create({ stream: `answer-${n}` });
	const stream = basin.stream(`answer-${n}`);
	const [written, read] = await Promise.all([write(stream), follow(stream)]);
	assert.equal(read, written);
	return written;
}

const words = await Promise.all(Array.from({ length: answers }, answer));
console.log(`ok  ${words.length} answers are whole, with ${words.reduce((a, b) => a + b)} words`);
process.exit(0);
