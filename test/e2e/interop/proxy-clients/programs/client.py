"""A client on requests and websockets. See clients.ts for the protocol."""

import base64
import json
import sys
from pathlib import Path

import requests
from websockets.sync.client import connect

session = requests.Session()


def send(url, method, headers, upload=None, chunked=False, take=None, websocket=False, **_):
    data = Path(upload).read_bytes() if upload else None
    if websocket:
        with connect(url.replace("http", "ws", 1), open_timeout=None) as socket:
            socket.send(data.decode())
            return 101, [], socket.recv().encode()
    data = iter([data]) if chunked else data
    options = {"headers": dict(headers), "data": data, "stream": True, "allow_redirects": False}
    with session.request(method, url, **options) as response:
        body = response.raw.read(take) if take else response.content
        return response.status_code, list(response.raw.headers.items()), body


for line in sys.stdin:
    try:
        status, headers, body = send(**json.loads(line))
        result = {"status": status, "headers": headers, "body": base64.b64encode(body).decode()}
    except Exception as error:
        result = {"error": repr(error)}
    print(json.dumps(result), flush=True)
