"""The Python back end of the differential suite. argv: the port and the HTTP version."""

import base64
import hashlib
import re
import sys
import time
from http.server import BaseHTTPRequestHandler, ThreadingHTTPServer

# Fields that a proxy may add or remove.
PER_HOP = re.compile(r"connection|keep-alive|te|upgrade|http2-settings|cdn-loop|x-forwarded-.*", re.I)


class Handler(BaseHTTPRequestHandler):
    protocol_version = f"HTTP/{sys.argv[2]}"
    disable_nagle_algorithm = True

    def __getattr__(self, name: str):
        if name.startswith("do_"):
            return self.serve
        raise AttributeError(name)

    def log_message(self, *_args: object) -> None:
        pass

    def serve(self) -> None:
        if self.path.startswith("/refuse") or self.command == "CONNECT":
            return self.send_error(413 if self.command != "CONNECT" else 403)
        body, trailers = self.read_body()
        if self.path.startswith("/raw/"):
            return self.send_raw()
        fields = [f"{k}: {v}" for k, v in self.headers.raw_items() if not PER_HOP.fullmatch(k)]
        lines = [self.requestline, *fields, *trailers, hashlib.sha256(body).hexdigest()]
        content = "\n".join(lines).encode("latin-1")
        self.send_response(200)
        self.send_header("Content-Length", str(len(content)))
        self.end_headers()
        if self.command != "HEAD":
            self.wfile.write(content)

    def read_body(self) -> tuple[bytes, list[str]]:
        if "Transfer-Encoding" not in self.headers:
            return self.rfile.read(int(self.headers.get("Content-Length", 0))), []
        body = b""
        while size := int(self.rfile.readline().split(b";")[0], 16):
            body += self.rfile.read(size)
            self.rfile.readline()
        trailers = []
        while line := self.rfile.readline().rstrip(b"\r\n"):
            trailers.append(line.decode("latin-1"))
        return body, trailers

    def send_raw(self) -> None:
        """/raw/A.B sends the base64url parts A and B in separate writes, then closes."""
        self.close_connection = True
        for part in self.path.removeprefix("/raw/").split("."):
            self.wfile.write(base64.urlsafe_b64decode(part + "=="))
            time.sleep(0.002)


class Server(ThreadingHTTPServer):
    request_queue_size = 128

    def handle_error(self, *_args: object) -> None:
        pass  # Invalid requests are part of the suite.


Server(("127.0.0.1", int(sys.argv[1])), Handler).serve_forever()
