"""A connection that its peer resets does not keep its TLS buffers."""

import asyncio
import socket
import struct
import weakref

import uvicorn
from uvicorn.server import ServerState

from agent.cluster.trust.state_dir import ClusterStateDir
from agent.core.tls_server import SERVER_OPTIONS
from agent.runtime.dispatch.tls import make_tls_context
from agent.service.application import make_application
from agent.service.server import IdentifyingProtocol


async def reset_and_wait_for_release(listener):
    config = uvicorn.Config(make_application({}, bytes), **SERVER_OPTIONS)
    # This reference stands for uvicorn's cycles, which last until a full garbage collection.
    protocol, freed = IdentifyingProtocol(config, ServerState(), {}), asyncio.Event()
    server, client = (make_tls_context(ClusterStateDir(), server=x) for x in (True, False))
    plain = socket.create_connection(listener.getsockname())
    plain.setsockopt(socket.SOL_SOCKET, socket.SO_LINGER, struct.pack("ii", 1, 0))
    accept = asyncio.get_running_loop().connect_accepted_socket
    _, peer = await asyncio.gather(
        accept(lambda: protocol, listener.accept()[0], ssl=server),
        asyncio.to_thread(client.wrap_socket, plain, server_hostname="node1"),
    )
    weakref.finalize(protocol.transport.get_extra_info("ssl_object"), freed.set)
    peer.close()
    return await asyncio.wait_for(freed.wait(), 10)


def test_a_reset_frees_the_buffers_at_once(service):
    with socket.create_server(("127.0.0.1", 0)) as listener:
        assert asyncio.run(reset_and_wait_for_release(listener))
