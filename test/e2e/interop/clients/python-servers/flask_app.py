"""A Flask application that calls a service, and may register at import."""

import os

from caller import call, rollcall
from flask import Flask

app = Flask(__name__)
app.get("/")(call)

if os.environ.get("REGISTERS"):
    rollcall.register("shop", int(os.environ["PORT"]))
