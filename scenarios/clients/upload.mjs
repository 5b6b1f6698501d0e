// S2's producer for TypeScript, with default settings, uploads 20,000 numbered records of 1,000 bytes. Beside it,
// over the same client, a chat writes numbered words until stdin ends. The arguments are the server's URL and
// a token. Both begin when a line comes on stdin.
import assert from "node:assert/strict";
import { once } from "node:events";
import { AppendInput, AppendRecord, BatchTransform, Producer, S2 } from "@s2-dev/streamstore";

const [address, accessToken] = process.argv.slice(2);
const basin = new S2({ accessToken, endpoints: { account: address, basin: address } }).basin("nova-default");

let running = true;

async function upload() {
	const [producer, tickets] = [new Producer(new BatchTransform(), await basin.stream("typescript").appendSession()), []];
	for (let n = 0; n < 20_000; n++) tickets.push(await producer.submit(AppendRecord.string({ body: `${n}`.padStart(1000, "0") })));
	await producer.close();
	await Promise.all(tickets.map((ticket) => ticket.ack()));
	console.log("uploaded");
}

async function chat() {
	const session = await basin.stream("chat").appendSession();
	let [words, slowest] = [0, 0];
	for (; running; words++) {
		const began = Date.now();
		const ticket = await session.submit(AppendInput.create([AppendRecord.string({ body: `${words}` })]));
		assert.equal((await ticket.ack()).start.seqNum, words);
		slowest = Math.max(slowest, Date.now() - began);
		await new Promise((resolve) => setTimeout(resolve, 100));
	}
	console.log(`${words} words, the slowest in ${slowest} ms`);
}

for (const stream of ["typescript", "chat"]) await basin.streams.create({ stream });
console.log("started");
process.stdin.on("end", () => (running = false));
await once(process.stdin, "data");
await Promise.all([upload(), chat()]);
process.exit(0);
