"""The fixtures of pytest-redis start and stop Foxtail, which --redis-exec names through a link called redis-server."""

import pytest
import redis
from pytest_redis import factories

protected_proc = factories.redis_proc(password="sesame")
protected_db = factories.redisdb("protected_proc")


def test_the_server_is_foxtail(redisdb):
    assert redisdb.info("raft")["raft_voters"] == 1


@pytest.mark.parametrize("repetition", range(2))
def test_each_test_gets_an_empty_database(redisdb, repetition):
    assert redisdb.incr("visits") == 1


def test_a_second_server_has_its_own_data_and_password(redisdb, protected_db, protected_proc):
    protected_db.set("order", "paid")
    assert redisdb.get("order") is None

    with pytest.raises(redis.AuthenticationError):
        redis.Redis(protected_proc.host, protected_proc.port).get("order")
