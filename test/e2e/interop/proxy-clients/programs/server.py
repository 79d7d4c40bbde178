"""The routes of exchanges.ts on Starlette and uvicorn. Argument: the port."""

import asyncio
import sys

import uvicorn
from starlette.applications import Starlette
from starlette.middleware import Middleware
from starlette.middleware.gzip import GZipMiddleware
from starlette.responses import RedirectResponse, Response, StreamingResponse
from starlette.routing import Mount, Route, WebSocketRoute
from starlette.staticfiles import StaticFiles


async def echo(request):
    response = Response(await request.body())
    target = request.scope["raw_path"] + b"?" + request.scope["query_string"]
    response.headers["seen-request"] = f"{request.method} {target.decode()}"
    for name, value in request.headers.items():
        response.headers.append(f"seen-{name}", value)
    return response


async def status(request):
    return Response(status_code=request.path_params["code"])


async def redirect(request):
    return RedirectResponse(request.url_for("echo"), 302)


async def cookies(request):
    response = Response()
    for name in "ab":
        response.set_cookie(name, "1", path="/cookies", expires="Fri, 01 Jan 2100 00:00:00 GMT")
        response.headers.append("repeated", name)
    return response


async def chunks(request):
    async def parts():
        for index in range(100):
            yield f"{index}," * 1000

    return StreamingResponse(parts())


async def events(request):
    async def parts():
        yield "data: first\n\n"
        yield "data: second\n\n"
        await asyncio.Event().wait()

    return StreamingResponse(parts(), media_type="text/event-stream")


async def truncated(request):
    async def parts():
        yield "start"
        raise RuntimeError("truncated")

    return StreamingResponse(parts())


async def crash(request):
    raise RuntimeError("crash")


async def socket(websocket):
    await websocket.accept()
    async for text in websocket.iter_text():
        await websocket.send_text(text)


METHODS = ["GET", "POST", "PUT", "DELETE"]
ROUTES = [echo, redirect, cookies, chunks, events, truncated, crash]
app = Starlette(
    routes=[
        *(Route(f"/{route.__name__}", route, methods=METHODS) for route in ROUTES),
        Route("/status/{code:int}", status, methods=METHODS),
        WebSocketRoute("/socket", socket),
        Mount("/files", StaticFiles(directory="files"), middleware=[Middleware(GZipMiddleware)]),
        Route("/", echo),
    ]
)
uvicorn.run(app, port=int(sys.argv[1]), log_level="critical", timeout_keep_alive=3600)
