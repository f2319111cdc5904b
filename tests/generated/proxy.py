"""A proxy with the login ann:word. Only it knows the name behind.proxy, which is this machine."""

import base64
import http.server
import select
import socket

URL = "http://127.0.0.1:3128"


class Handler(http.server.BaseHTTPRequestHandler):
    def do_CONNECT(self) -> None:
        name, _, port = self.path.partition(":")
        is_known = self.headers.get("Proxy-Authorization") == f"Basic {base64.b64encode(b'ann:word').decode()}"
        if not is_known or name != "behind.proxy":
            return self.send_error(404 if is_known else 407)

        with socket.create_connection(("127.0.0.1", int(port))) as server:
            self.send_response(200)
            self.end_headers()
            others = {server: self.connection, self.connection: server}
            while data := (ready := select.select(list(others), [], [])[0][0]).recv(65536):
                others[ready].sendall(data)

    def log_message(self, *_: object) -> None:
        pass


class Server(http.server.ThreadingHTTPServer):
    def handle_error(self, *_: object) -> None:
        """Ignores clients that reset their connection."""


def listen() -> Server:
    return Server(("127.0.0.1", 3128), Handler)
