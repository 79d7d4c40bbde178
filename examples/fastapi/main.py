"""A FastAPI service that drains before its port closes. Run it with `python main.py`."""

import os
import socket

import uvicorn
from fastapi import FastAPI

from rollcall_client import Client

app = FastAPI()
rollcall = Client()


@app.get("/")
async def index() -> str:
    return "paid"


@app.get("/healthz")
async def healthz() -> str:
    return "ok"


class RegisteredServer(uvicorn.Server):
    """A lifespan hook would run too early and too late: while the port is closed."""

    async def startup(self, sockets: list[socket.socket] | None = None) -> None:
        await super().startup(sockets)
        if self.started:
            self.registration = rollcall.register("payment", self.config.port, check="/healthz")
            # Raises if the registry rejects the instance. An outage does not prevent the start.
            await self.registration.aready(timeout=5)

    async def shutdown(self, sockets: list[socket.socket] | None = None) -> None:
        await self.registration.aderegister()
        await super().shutdown(sockets)


if __name__ == "__main__":
    port = int(os.environ.get("PORT", "8080"))
    RegisteredServer(uvicorn.Config(app, host="0.0.0.0", port=port)).run()
