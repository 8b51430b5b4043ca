# SPDX-License-Identifier: Apache-2.0
"""Runs the guide's session example in one language (README_LANGUAGE) as it stands there.

Only the socket's path is changed, and calls are put behind it: two visits of one visitor, one of another, and of
one with an id that nobody made. As a loop: one visitor who comes again and again.
"""
import os
import re
import subprocess
import sys

PROJECT = os.path.abspath(os.path.join(os.path.dirname(__file__), "../../../.."))
# Defines visit(id) and stored(id) in terms of the example's update function.
HELPERS = {
    "php": """
function visit($id) { return update($id, fn ($data) => ['visits' => ($data['visits'] ?? 0) + 1]); }
function stored($id) { update($id, function ($data) use (&$seen) { return $seen = $data; }); return $seen; }
""",
    "js": """
const visit = (id) => update(id, (data) => ({ visits: (data.visits ?? 0) + 1 }));
async function stored(id) { let seen; await update(id, (data) => seen = data); return seen; }
""",
    "python": """
def visit(id):
    return update(id, lambda data: {"visits": data.get("visits", 0) + 1})
def stored(id):
    seen = {}
    update(id, lambda data: seen.update(data) or data)
    return seen
""",
    "ruby": """
def visit(id) = update(id) { |data| { "visits" => data.fetch("visits", 0) + 1 } }
def stored(id) = {}.tap { |seen| update(id) { |data| seen.update(data) } }
""",
}
# Switches the example's client to the protocol that is not its default. Debian's node-redis and redis-rb speak only
# RESP2, so their array replies are converted to the maps that later versions return. phpredis has no RESP3.
OTHER_PROTOCOL = {
    "js": """
const send = client.sendCommand.bind(client);
client.sendCommand = async (args) => {
  const reply = await send(args);
  return Array.isArray(reply) ? Object.fromEntries(reply.map((value, index) => [`field${index}`, value])) : reply;
};
""",
    "python": """
if int(redis.__version__.split(".")[0]) >= 5:
    protocol = 2 if isinstance(client.execute_command("SESSION.DESTROY", "none"), dict) else 3
    path = client.connection_pool.connection_kwargs["path"]
    client = redis.Redis(unix_socket_path=path, decode_responses=True, protocol=protocol)
""",
    "ruby": """
def REDIS.call(*arguments)
  reply = super
  reply.is_a?(Array) ? reply.each_with_index.to_h { |value, index| ["field#{index}", value] } : reply
end
""",
}
CALLS = {
    "php": (["php", "-r"], """
$first = visit(null);
$again = visit($first);
$stranger = visit(str_repeat('ab', 32));
echo json_encode([$first === $again, $stranger !== str_repeat('ab', 32), stored($first),
  stored($stranger), update(null, fn ($data) => $data)]);
"""),
    "js": (["node", "-e"], """
(async () => {
  await client.connect();
  const first = await visit();
  const again = await visit(first);
  const stranger = await visit('ab'.repeat(32));
  console.log(JSON.stringify([first === again, stranger !== 'ab'.repeat(32), await stored(first),
    await stored(stranger), await update(null, (data) => data)]));
  await client.quit();
})();
"""),
    "python": ([sys.executable, "-c"], """
first = visit(None)
again = visit(first)
stranger = visit("ab" * 32)
print(json.dumps([first == again, stranger != "ab" * 32, stored(first), stored(stranger),
                  update(None, lambda data: data)], separators=(",", ":")))
"""),
    "ruby": (["ruby", "-e"], """
first = visit(nil)
again = visit(first)
stranger = visit("ab" * 32)
puts JSON.generate([first == again, stranger != "ab" * 32, stored(first), stored(stranger),
                    update(nil) { |data| data }])
"""),
}
# Until the file STOP is there; each visit counts, and none may be lost.
LOOPS = {
    "php": """
for ($id = null, $count = 0; !file_exists('STOP'); $count++, clearstatcache()) {
  try { $id = visit($id); fwrite(STDOUT, "rounds 1\n"); }
  catch (Throwable $error) { fwrite(STDOUT, 'error ' . $error->getMessage() . "\n"); usleep(50000); $count--; }
  usleep((int) (1e6 * getenv('DRIVER_PAUSE_SECONDS')));
}
$found = stored($id)['visits'];
if ($found !== $count) fwrite(STDOUT, "error $found visits and not $count\n");
""",
    "js": """
(async () => {
  await client.connect();
  let id, count = 0;
  while (!require('fs').existsSync('STOP')) {
    try { id = await visit(id); count += 1; console.log('rounds 1'); }
    catch (error) { console.log(`error ${error.message}`); await new Promise((done) => setTimeout(done, 50)); }
    await new Promise((done) => setTimeout(done, 1000 * process.env.DRIVER_PAUSE_SECONDS));
  }
  const { visits } = await stored(id);
  if (visits !== count) console.log(`error ${visits} visits and not ${count}`);
  await client.quit();
})();
""",
    "python": """
import os, time
id, count = None, 0
while not os.path.exists("STOP"):
    try:
        id = visit(id)
        count += 1
        print("rounds 1", flush=True)
    except Exception as error:
        print("error", error, flush=True)
        time.sleep(0.05)
    time.sleep(float(os.environ["DRIVER_PAUSE_SECONDS"]))
if stored(id)["visits"] != count:
    print("error", stored(id), "and not", count)
""",
    "ruby": """
$stdout.sync = true
id, count = nil, 0
until File.exist?("STOP")
  begin
    id = visit(id)
    count += 1
    puts "rounds 1"
  rescue StandardError => e
    puts "error #{e.message}"
    sleep 0.05
  end
  sleep ENV.fetch('DRIVER_PAUSE_SECONDS').to_f
end
found = stored(id)["visits"]
puts "error #{found} visits and not #{count}" if found != count
""",
}
# Ten parallel visits with one id, which must all count. PHP's run in processes, and the others share their client.
PARALLEL = {
    "php": """
$id = visit(null);
for ($number = 0; $number < 10; $number++) {
  if (pcntl_fork() === 0) {
    $redis = new Redis();
    $redis->connect(getenv('SOCKET'));
    update($id, fn ($data) => usleep(20000) ?? ['visits' => $data['visits'] + 1]);
    exit;
  }
}
while (pcntl_wait($status) > 0);
echo stored($id)['visits'];
""",
    "js": """
(async () => {
  await client.connect();
  const id = await visit();
  await Promise.all(Array.from({ length: 10 }, () => visit(id)));
  console.log((await stored(id)).visits);
  await client.quit();
})();
""",
    "python": """
import concurrent.futures, time
id = visit(None)
with concurrent.futures.ThreadPoolExecutor(10) as pool:
    list(pool.map(update, [id] * 10, [lambda data: time.sleep(0.02) or {"visits": data["visits"] + 1}] * 10))
print(stored(id)["visits"])
""",
    "ruby": """
id = visit(nil)
Array.new(10) { Thread.new { update(id) { |data| sleep(0.02) && { "visits" => data["visits"] + 1 } } } }.each(&:join)
puts stored(id)["visits"]
""",
}
WANTED = '[true,true,{"visits":2},{"visits":1},null]'


def example(language):
    with open(os.path.join(PROJECT, "Sources/Documentation/reference/session-commands.md"), encoding="utf-8") as file:
        section = file.read().split("## Client examples")[1].split("\n## ")[0]
    return re.search(rf"```{language}\n(.*?)```", section, re.DOTALL).group(1)


def main():
    _, mode, socket, _ = sys.argv[:4]
    language = os.environ["README_LANGUAGE"]
    command, calls = CALLS[language]
    program = example(language).replace("/run/holdfast/holdfast.sock", socket) + HELPERS[language]
    if mode == "loop":
        os.execvp(command[0], [*command, program + LOOPS[language].replace("STOP", sys.argv[4])])
    runs = [(setup + calls, WANTED) for setup in sorted({"", OTHER_PROTOCOL.get(language, "")})]
    for text, wanted in [*runs, (PARALLEL[language], "11")]:
        done = subprocess.run([*command, program + text], capture_output=True, text=True, check=False,
                              env={**os.environ, "SOCKET": socket})
        if done.returncode != 0 or done.stdout.strip() != wanted:
            sys.exit(f"Error: {done.stdout.strip()} is not {wanted}: {done.stderr.strip()[-500:]}")


if __name__ == "__main__":
    main()
