"""The web server that tasks download from. It serves /run/play/files, and a few special paths."""

import base64
import http.server
import json
import sys
from typing import Any

URL = "http://127.0.0.1:8080"
REPORTED_HEADERS = ("Content-Type", "Authorization", "X-Token", "Accept", "User-Agent")


class Handler(http.server.SimpleHTTPRequestHandler):
    def __init__(self, *arguments: Any) -> None:
        super().__init__(*arguments, directory="/run/play/files")

    def respond(self) -> None:
        body = self.rfile.read(int(self.headers.get("Content-Length", 0))).decode()
        match self.path.split("?")[0].split("/")[1:]:
            case ["echo"]:
                headers = {name: self.headers.get(name) for name in REPORTED_HEADERS}
                request = {"method": self.command, "path": self.path, "body": body, "headers": headers}
                self.send(200, json.dumps(request), {"Content-Type": "application/json"})
            case ["status", code]:
                self.send(int(code), "" if code == "204" else "status\n", {"Content-Type": "text/plain"})
            case ["redirect", code, target]:
                self.send(int(code), "", {"Location": f"/{target}"})
            case ["attachment"]:
                self.send(200, "attached\n", {"Content-Disposition": 'attachment; filename="named.txt"'})
            case ["private"] if self.headers.get("Authorization") == f"Basic {base64.b64encode(b'ann:s3cr3t').decode()}":
                self.send(200, "welcome\n", {"Set-Cookie": "session=1"})
            case ["private"]:
                self.send(401, "", {"WWW-Authenticate": 'Basic realm="private"'})
            case _ if self.command == "HEAD":
                super().do_HEAD()
            case _:
                super().do_GET()

    do_GET = do_HEAD = do_POST = do_PUT = do_PATCH = do_DELETE = respond

    def send(self, status: int, body: str, headers: dict[str, str]) -> None:
        self.send_response(status)
        for name, value in {**headers, "Content-Length": str(len(body))}.items():
            self.send_header(name, value)
        self.end_headers()
        if self.command != "HEAD":
            self.wfile.write(body.encode())

    def log_message(self, format: str, *arguments: Any) -> None:
        pass


class Server(http.server.ThreadingHTTPServer):
    def handle_error(self, request: Any, client_address: Any) -> None:
        """Ignores clients that leave without reading the response."""
        if not isinstance(sys.exception(), ConnectionError):
            super().handle_error(request, client_address)


def listen() -> Server:
    return Server(("127.0.0.1", 8080), Handler)
