"""S2's client for Python, with default retries, appends and follows until stdin ends.

The argument is the URL of a balancer, whose servers restart meanwhile. An error, or a record that is
stored twice, ends the process.
"""

import asyncio
import sys

from s2_sdk import S2, AppendInput, Endpoints, Record, SeqNum


async def follow(stream, acknowledged):
    """Requires that record n has the body n, and ends after the last."""
    read = 0
    async with stream.read_session(start=SeqNum(0)) as batches:
        async for batch in batches:
            for record in batch.records:
                assert (record.seq_num, record.body) == (read, b"%d" % read), (stream.name, read, record)
                read += 1
                if await acknowledged.get() == "last":
                    return


async def produce(submit, pause, acknowledged, stop):
    """Sends three records after each pause. submit returns what waits for an acknowledgement.

    It waits for these before it goes on: this client drops a batch that is submitted just as its
    session ends (see docs/api.md).
    """
    sent, last = 0, False
    while not last:
        last = stop.done()
        tickets = [await submit(AppendInput(records=[Record(body=b"%d" % (sent + n))])) for n in range(3)]
        for ticket in tickets:
            assert (await ticket).start.seq_num == sent
            acknowledged.put_nowait("last" if last and ticket is tickets[-1] else "more")
            sent += 1
        await asyncio.wait([stop], timeout=pause)
    return sent


async def work(name, pause, created, stop):
    async with S2("any", endpoints=Endpoints(account=sys.argv[1], basin=sys.argv[1])) as s2:
        basin = s2.basin("nova-default")
        await basin.create_stream(name)
        if await created.wait() == 0:
            print("started", flush=True)
        stream, acknowledged = basin.stream(name), asyncio.Queue()

        async def append(batch):
            return asyncio.sleep(0, await stream.append(batch))

        async with asyncio.TaskGroup() as tasks:
            tasks.create_task(follow(stream, acknowledged))
            if "unary" in name:
                sent = await produce(append, pause, acknowledged, stop)
            else:
                async with stream.append_session() as session:
                    sent = await produce(session.submit, pause, acknowledged, stop)
        assert (await stream.check_tail()).seq_num == sent
        print(f"ok  {name}: {sent} appends")


async def main():
    stop = asyncio.create_task(asyncio.Event().wait())
    loop = asyncio.get_running_loop()
    loop.add_reader(sys.stdin, lambda: (loop.remove_reader(sys.stdin), stop.cancel()))
    pauses = {f"python-session-{n}": 0.05 for n in range(4)} | {f"python-idle-{n}": None for n in range(4)} | {"python-unary": 0.05}
    created = asyncio.Barrier(len(pauses))
    await asyncio.gather(*(work(name, pause, created, stop) for name, pause in pauses.items()))


asyncio.run(main())
