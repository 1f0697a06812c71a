"""usage: rq_app.py sender|receiver"""
import sys

from rq import Queue, Worker

import app

queue = Queue(connection=app.connect())
if sys.argv[1] == "sender":
    app.keep_sending(lambda number: queue.enqueue(app.got, number))
Worker([queue], connection=queue.connection).work()
