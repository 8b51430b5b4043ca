<?php

// SPDX-License-Identifier: Apache-2.0
// One client that uses phpredis as under PHP-FPM: each request asks a sentinel for the master and connects to it.
// load.py describes the first argument and the output. The second argument is the client's number.

function now(): float
{
    return hrtime(true) / 1e9;
}

function report(string $outcome, int $number, string $detail): void
{
    fwrite(STDOUT, sprintf("%.6F %d %s %s\n", now(), $number, $outcome, $detail));
}

function connect(array $plan, int $number): Redis
{
    [$host, $port] = $plan['sentinels'][$number % count($plan['sentinels'])];
    $sentinel = version_compare(phpversion('redis'), '6', '<')
        ? new RedisSentinel($host, $port)
        : new RedisSentinel(['host' => $host, 'port' => $port]);
    [$host, $port] = $sentinel->getMasterAddrByName($plan['master']);
    $redis = new Redis();
    $redis->connect($host, (int) $port, $plan['timeout'], null, 0, $plan['timeout']);
    return $redis;
}

$plan = json_decode($argv[1], true);
$number = (int) $argv[2];
for ($sequence = 0;; $sequence++) {
    $late = fmod(now() - $number * $plan['interval'] / $plan['clients'], $plan['interval']);
    usleep((int) (1e6 * ($plan['interval'] - $late)));
    $key = "{$plan['prefix']}:$number:$sequence";
    try {
        $redis = @connect($plan, $number);
        if (!@$redis->setex($key, 3600, str_repeat('x', $plan['bytes']))) {
            throw new RedisException((string) $redis->getLastError());
        }
        report('written', $number, $key);
        @$redis->get($key);
    } catch (RedisException $error) {
        report('failed', $number, substr(strtr($error->getMessage(), "\r\n", '  '), 0, 60));
    }
    $redis = null;
}
