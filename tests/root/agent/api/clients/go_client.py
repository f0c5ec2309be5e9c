"""What the clients that use go-proxmox have in common."""

NODE = "/nodes/node1"


def decode(row, **types):
    """Go rejects a whole answer if one field has another JSON type. A field may be absent."""
    for key in types.keys() & row.keys():
        assert type(row[key]) is types[key], (key, row[key])
    return row


def read_vm(api, path):
    status = api.get(f"{path}/status/current").data
    config = api.get(f"{path}/config").data
    decode(status, name=str, status=str, qmpstatus=str, cpus=int, maxmem=int, uptime=int)
    return status, decode(config, sockets=int, cores=int, kvm=int, tags=str, boot=str)


def configure(api, path, **values):
    api.finish(api.send("POST", f"{path}/config", json=values))
