"""An ASGI application that calls a service with httpx."""

import os
from typing import Any

import httpx

from rollcall_client import Client
from rollcall_client.httpx import AsyncTransport

web = httpx.AsyncClient(transport=AsyncTransport(Client()), timeout=60)


async def app(scope: Any, receive: Any, send: Any) -> None:
    response = await web.get("http://payment/")
    await send({"type": "http.response.start", "status": 200})
    await send({"type": "http.response.body", "body": f"{os.getpid()} {response.text}".encode()})
