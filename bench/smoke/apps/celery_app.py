"""usage: celery_app.py sender|receiver"""
import sys

from celery import Celery

import app

if app.SENTINELS:
    celery = Celery(broker=";".join(f"sentinel://{host}:26379" for host in app.SENTINELS))
    celery.conf.broker_transport_options = {"master_name": "mymaster"}
else:
    celery = Celery(broker=f"redis://{app.HOST}")
job = celery.task(app.got)

if sys.argv[1] == "sender":
    app.keep_sending(job.delay)
celery.worker_main(["worker"])
