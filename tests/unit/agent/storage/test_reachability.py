"""Shares on which an access would hang."""

import socket

from agent.node.storage import MOUNTS
from agent.storage import mounts, registry
from agent.storage.model import Nfs
from agent.storage.reachability import is_dead_share


def test_a_share_is_dead_while_the_address_of_its_mount_does_not_answer(tmp_path, monkeypatch):
    share, disk = Nfs(server="nas.example.org", export="/guests"), MOUNTS / "nas/web.qcow2"
    monkeypatch.setattr(registry, "load", lambda: {"nas": share})
    monkeypatch.setattr(mounts, "TABLE", tmp_path / "mounts")
    options = "rw,hard,clientaddr=127.0.0.2,local_lock=none,addr=127.0.0.1"
    mounts.TABLE.write_text(f"{share} {disk.parent} nfs4 {options} 0 0\n")
    with socket.socket() as server:
        server.bind(("127.0.0.1", 0))
        monkeypatch.setattr(Nfs, "endpoints", lambda x: [(x.server, server.getsockname()[1])])
        paths = (disk, disk.parent, MOUNTS / "nas2/web.qcow2", f"/srv{disk}", "")
        assert [x for x in paths if is_dead_share(mounts.get_mount_name(x))] == [disk, disk.parent]
        server.listen()
        assert not is_dead_share("nas")
