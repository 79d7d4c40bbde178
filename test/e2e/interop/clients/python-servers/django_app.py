"""A Django service that accepts only its own name as the Host header."""

from wsgiref.simple_server import make_server

from django.conf import settings
from django.core.wsgi import get_wsgi_application
from django.http import HttpResponse
from django.urls import path

from rollcall_client import Client, HttpCheck

settings.configure(ALLOWED_HOSTS=["payment"], ROOT_URLCONF=__name__)
urlpatterns = [path("", lambda request: HttpResponse(f"paid at {request.get_host()}"))]
server = make_server("127.0.0.1", 0, get_wsgi_application())
check = HttpCheck(host="payment", interval=0.5, timeout=30)
Client().register("payment", server.socket, check=check)
server.serve_forever()
