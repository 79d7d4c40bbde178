"""A Celery worker that registers, and then queues tasks for children that it keeps replacing."""

from caller import call, rollcall
from celery import Celery, signals

app = Celery(broker="memory://", broker_transport_options={"polling_interval": 0.05})
app.conf.worker_prefetch_multiplier = 10


@app.task
def charge() -> None:
    print(f"charged: {call()}")


@signals.worker_ready.connect
def register(**_: object) -> None:
    rollcall.register("shop", 1).ready()
    for _ in range(8):
        charge.delay()
