"""Simulates the loss of a machine by dropping packets. A TCP proxy could not, because it acknowledges segments itself."""

import signal

from members import Member
from processes import run


def lose_machine(member: Member) -> None:
    """Stops the member as a power failure would: its packets are dropped, and no peer sees a connection close.

    The caller must be in a private network namespace, because the rules stay until the namespace is deleted.
    """
    member.send_signal(signal.SIGSTOP)  # It must open no more connections after they are listed.
    sockets = [line.split() for line in run("ss", "-Htnp").stdout.splitlines() if f"pid={member.pid}," in line]
    pairs = [[address.rpartition(":")[2] for address in fields[3:5]] for fields in sockets]
    connections = ", ".join(f"{local} . {remote}, {remote} . {local}" for local, remote in pairs)
    rules = f"""table inet lost_machine {{
        chain input {{
            type filter hook input priority 0
            tcp dport {{ {member.port}, {member.peer_port} }} drop
            tcp sport {{ {member.port}, {member.peer_port} }} drop
            tcp sport . tcp dport {{ {connections} }} drop
        }}
    }}
    """
    run("nft", "-f", "-", input=rules)
    member.kill()
