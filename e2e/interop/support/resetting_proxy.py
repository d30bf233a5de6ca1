"""A TCP proxy that breaks large transfers."""

import contextlib
import math
import socket
import struct
import threading


class ResettingProxy:
    """Resets a connection once the client has sent 3 MiB, at most `limit` times. With `downloads`, it counts the server's bytes."""

    def __init__(self, target: int, limit: float = math.inf, *, downloads: bool = False) -> None:
        self.target, self.limit, self.downloads, self.resets = target, limit, downloads, 0
        self.listener = socket.create_server(("127.0.0.1", 0))
        self.url = f"http://127.0.0.1:{self.listener.getsockname()[1]}"
        threading.Thread(target=self.serve, daemon=True).start()

    def serve(self) -> None:
        with contextlib.suppress(OSError):
            while True:
                client = self.listener.accept()[0]
                server = socket.create_connection(("127.0.0.1", self.target))
                threading.Thread(target=self.copy, args=(server, client, self.downloads), daemon=True).start()
                threading.Thread(target=self.copy, args=(client, server, not self.downloads), daemon=True).start()

    def copy(self, a: socket.socket, b: socket.socket, counted: bool) -> None:
        passed = 0
        with contextlib.suppress(OSError):
            while data := a.recv(65536):
                passed += len(data)
                if counted and passed > 3 << 20 and self.resets < self.limit:
                    self.resets += 1
                    self.reset(a, b)
                    return
                b.sendall(data)
            b.shutdown(socket.SHUT_WR)

    @staticmethod
    def reset(*sockets: socket.socket) -> None:
        """Sends RST. After a FIN, the client might keep sending until its deadline."""
        for s in sockets:
            with contextlib.suppress(OSError):
                s.setsockopt(socket.SOL_SOCKET, socket.SO_LINGER, struct.pack("ii", 1, 0))
                s.shutdown(socket.SHUT_RD)
                s.close()
