// S2's own client for TypeScript, against the server at SERVER: it knows nothing of Nova.
import assert from "node:assert/strict";
import { randomBytes } from "node:crypto";
import net from "node:net";
import { AppendInput, AppendRecord, RangeNotSatisfiableError, S2, SeqNumMismatchError } from "@s2-dev/streamstore";

const server = new URL(process.env.SERVER);
const transports = ["fetch", "s2s"];
const [records, batch] = [1000, 20];

// What the client sends goes through here, so that connections can be cut under it.
const sockets = new Set();
const wire = net.createServer((near) => {
	const far = net.connect(Number(server.port), server.hostname);
	for (const [from, to] of [[near, far], [far, near]]) {
		sockets.add(from);
		from.pipe(to);
		from.on("error", () => to.destroy());
		from.on("close", () => (sockets.delete(from), to.destroy()));
	}
});
await new Promise((resolve) => wire.listen(0, "127.0.0.1", resolve));
const address = `http://127.0.0.1:${wire.address().port}`;
const cut = () => sockets.forEach((s) => s.destroy());

// By default the client sends a batch again 5 s after it was submitted, which duplicates its records.
// With fetch, a batch spends that time waiting for all those before it.
const timeouts = { requestTimeoutMillis: 60_000, connectionTimeoutMillis: 60_000 };
const s2 = new S2({ accessToken: process.env.NOVA_TOKEN ?? "any", endpoints: { account: address, basin: address }, ...timeouts });
const basin = s2.basin("nova-default");

async function check(what, run) {
	const begun = Date.now();
	await run();
	console.log(`ok  ${what} (${Date.now() - begun} ms)`);
}

for (const transport of transports) {
	const name = `clients/${transport}/${Date.now()}`;
	const stream = basin.stream(name, { forceTransport: transport });
	const bodies = Array.from({ length: records }, (_, i) => `record ${i} ✓`);

	await check(`${transport}: create`, () => basin.streams.create({ stream: name }));

	// It follows while the records are appended.
	const session = await stream.readSession({ start: { from: { seqNum: 0 } } });
	const followed = session[Symbol.asyncIterator]();
	const follow = async (from, bodies) => {
		for (const [i, body] of bodies.entries()) {
			const { value } = await followed.next();
			assert.deepEqual([value?.seqNum, value?.body], [from + i, body]);
		}
	};
	const following = follow(0, bodies);

	await check(`${transport}: append ${records} records in a session`, async () => {
		const session = await stream.appendSession();
		const tickets = [];
		for (let i = 0; i < records; i += batch) {
			const some = bodies.slice(i, i + batch).map((body) => AppendRecord.string({ body }));
			tickets.push(await session.submit(AppendInput.create(some)));
		}
		for (const [i, ticket] of tickets.entries()) assert.equal((await ticket.ack()).start.seqNum, i * batch);
		await session.close();
	});
	await check(`${transport}: follow`, () => following);
	await check(`${transport}: 412 names the next number`, () =>
		assert.rejects(stream.append(AppendInput.create([AppendRecord.string({ body: "" })], { matchSeqNum: 7 })), (e) => {
			assert(e instanceof SeqNumMismatchError, e);
			assert.equal(e.status, 412);
			assert.equal(e.expectedSeqNum, records);
			return true;
		}));
	await check(`${transport}: 416 at the end`, () =>
		assert.rejects(stream.read({ start: { from: { seqNum: records } } }), (e) => {
			assert(e instanceof RangeNotSatisfiableError, e);
			assert.equal(e.tail.seqNum, records);
			return true;
		}));
	await check(`${transport}: resume after the connection was cut`, async () => {
		cut();
		await stream.append(AppendInput.create([AppendRecord.string({ body: "after" })]));
		await follow(records, ["after"]);
		await followed.return?.();
	});
	await check(`${transport}: delete`, () => basin.streams.delete({ stream: name }));
}

const secrets = s2.basin(`encrypted-${Date.now()}`);
await check("locations", async () => {
	const location = await s2.locations.getDefault();
	assert.deepEqual(await s2.locations.list(), [location]);
	const config = { streamCipher: "aes-256-gcm", createStreamOnAppend: true };
	assert.equal((await s2.basins.create({ basin: secrets.name, location: location.name, config })).location, location.name);
});
for (const transport of transports) {
	const open = (encryptionKey) => secrets.stream(transport, { forceTransport: transport, encryptionKey });
	const [stream, start] = [open(randomBytes(32)), { from: { seqNum: 0 } }];
	await check(`${transport}: an append configures the stream that it creates`, async () => {
		const session = await stream.appendSession({ streamConfig: { retentionPolicy: { ageSecs: 3600 } } });
		await (await session.submit(AppendInput.create([AppendRecord.string({ body: "secret" })]))).ack();
		await session.close();
		assert.deepEqual((await secrets.streams.getConfig({ stream: transport })).retentionPolicy, { ageSecs: 3600 });
	});
	await check(`${transport}: only its key reads an encrypted stream`, async () => {
		const bodies = [];
		for await (const record of await stream.readSession({ start, stop: { waitSecs: 0 } })) bodies.push(record.body);
		assert.deepEqual(bodies, ["secret"]);
		await assert.rejects(open(randomBytes(32)).read({ start }), { code: "decryption_failed" });
		await assert.rejects(open().read({ start }), { code: "bad_header" });
	});
}
await s2.basins.delete({ basin: secrets.name });
process.exit(0);
