"""The applications of django-redis and Channels.

usage: django_app.py django-redis|channels sender|receiver
"""
import asyncio
import sys

from asgiref.sync import async_to_sync
from channels.layers import get_channel_layer
from django.conf import settings
from django.core.cache import cache
from django_redis import get_redis_connection

import app


def configure():
    if app.SENTINELS:
        sentinels = [(host, 26379) for host in app.SENTINELS]
        location = "redis://mymaster"
        options = {"CLIENT_CLASS": "django_redis.client.SentinelClient", "SENTINELS": sentinels,
                   "CONNECTION_FACTORY": "django_redis.pool.SentinelConnectionFactory"}
        server = {"sentinels": sentinels, "master_name": "mymaster"}
    else:
        location = server = f"redis://{app.HOST}"
        options = {}

    settings.configure(
        CACHES={"default": {"BACKEND": "django_redis.cache.RedisCache", "LOCATION": location, "OPTIONS": options}},
        CHANNEL_LAYERS={"default": {"BACKEND": "channels_redis.core.RedisChannelLayer", "CONFIG": {"hosts": [server]}}})


def use_cache(number):
    cache.set(number, {"number": number})
    if cache.get(number) != {"number": number}:
        raise LookupError("the cache does not return the value that it has acknowledged")


async def consume(layer):
    channel = await layer.new_channel()
    await layer.group_add("news", channel)
    while True:
        app.got((await layer.receive(channel))["number"])


configure()
library, role = sys.argv[1:]
if library == "django-redis":
    app.main(library, get_redis_connection(), use_cache)
elif role == "sender":
    group_send = async_to_sync(get_channel_layer().group_send)
    app.keep_sending(lambda number: group_send("news", {"type": "news", "number": number}))
else:
    asyncio.run(consume(get_channel_layer()))
