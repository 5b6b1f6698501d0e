"""S2's producer for Python, with match_seq_num and otherwise default settings, uploads 20,000 numbered records of 1,000 bytes.

The arguments are the server's URL and a token. It begins when a line comes on stdin.
"""

import asyncio
import sys

from s2_sdk import S2, Endpoints, Record


async def main(address, token):
    async with S2(token, endpoints=Endpoints(account=address, basin=address)) as s2:
        basin = s2.basin("nova-default")
        await basin.create_stream("python")
        print("started", flush=True)
        await asyncio.to_thread(sys.stdin.readline)
        async with basin.stream("python").producer(match_seq_num=0) as producer:
            tickets = [await producer.submit(Record(body=b"%01000d" % n)) for n in range(20_000)]
        for n, ticket in enumerate(tickets):
            assert (await ticket).seq_num == n
    print("uploaded", flush=True)


asyncio.run(main(*sys.argv[1:]))
