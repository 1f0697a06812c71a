<?php
// The applications of phpredis and Predis. See ../faults.py for the protocol.
//
// usage: php app.php phpredis|predis sender|receiver
[, $library, $role] = $argv;

// phpredis only asks a Sentinel, and leaves the choice of the Sentinel to the application.
function primary(array $sentinels): string
{
    foreach ($sentinels as $host) {
        try {
            $old = version_compare(phpversion('redis'), '6', '<');
            $sentinel = $old ? new RedisSentinel($host) : new RedisSentinel(['host' => $host]);
            return $sentinel->getMasterAddrByName('mymaster')[0] ?? throw new RedisException('no primary');
        } catch (RedisException $error) {
            continue;
        }
    }
    throw $error;
}

function connect(string $library): object
{
    $sentinels = array_filter(explode(' ', (string) getenv('SMOKE_SENTINELS')));
    if ($library === 'phpredis') {
        $client = new Redis();
        $client->connect($sentinels ? primary($sentinels) : getenv('SMOKE_HOST'));
        return $client;
    }
    require_once 'Predis/Autoloader.php';
    Predis\Autoloader::register();
    if (!$sentinels) {
        return new Predis\Client(['host' => getenv('SMOKE_HOST')]);
    }
    $addresses = array_map(fn ($host) => "tcp://$host:26379", $sentinels);
    return new Predis\Client($addresses, ['replication' => 'sentinel', 'service' => 'mymaster']);
}

// Like a web request, each send has its own connection, and begins with a read.
while ($role === 'sender') {
    usleep((int) (getenv('SMOKE_INTERVAL') * 1e6));
    $number = (int) (microtime(true) * 1000);
    try {
        $client = connect($library);
        $client->get('session');
        // phpredis returns false for some error replies.
        if ($client->rpush($library, $number) === false || $client->publish($library, $number) === false) {
            throw new Exception($client->getLastError());
        }
        echo "@sent $number\n";
    } catch (Exception $error) {
        echo "@failed $number {$error->getMessage()}\n";
    }
}

$client = connect($library);
if ($library === 'phpredis') {
    $client->subscribe([$library], fn ($client, $channel, $number) => print("@got $number\n"));
    exit("Error: SUBSCRIBE got an error reply\n");
}
if (getenv('SMOKE_SENTINELS')) { // Predis subscribes only on a connection to a single server
    $client = new Predis\Client($client->getConnection()->getMaster());
}
foreach ($client->pubSubLoop(['subscribe' => $library]) as $message) {
    if ($message->kind === 'message') {
        echo "@got $message->payload\n";
    }
}
