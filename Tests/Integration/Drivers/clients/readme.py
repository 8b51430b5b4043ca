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
CALLS = {
    "php": (["php", "-r"], """
$first = visit(null);
$again = visit($first);
$stranger = visit(str_repeat('ab', 32));
echo json_encode([$first === $again, $stranger !== str_repeat('ab', 32), (new Session($first))->data(),
  (new Session($stranger))->data(), (new Session(null))->save()]);
"""),
    "js": (["node", "-e"], """
(async () => {
  await client.connect();
  const first = await visit();
  const again = await visit(first);
  const stranger = await visit('ab'.repeat(32));
  console.log(JSON.stringify([first === again, stranger !== 'ab'.repeat(32), await new Session(first).data(),
    await new Session(stranger).data(), await new Session().save() ?? null]));
  await client.quit();
})();
"""),
    "python": ([sys.executable, "-c"], """
first = visit(None)
again = visit(first)
stranger = visit("ab" * 32)
print(json.dumps([first == again, stranger != "ab" * 32, Session(first).data, Session(stranger).data,
                  Session().save()], separators=(",", ":")))
"""),
    "ruby": (["ruby", "-e"], """
first = visit(nil)
again = visit(first)
stranger = visit("ab" * 32)
puts JSON.generate([first == again, stranger != "ab" * 32, Session.new(first).data, Session.new(stranger).data,
                    Session.new.save])
"""),
}
# Until the file STOP is there; each visit counts, and none may be lost.
LOOPS = {
    "php": """
for ($id = null, $count = 0; !file_exists('STOP'); $count++, usleep(3000), clearstatcache()) {
  try { $id = visit($id); fwrite(STDOUT, "rounds 1\n"); }
  catch (Throwable $error) { fwrite(STDOUT, 'error ' . $error->getMessage() . "\n"); usleep(50000); $count--; }
}
$found = (new Session($id))->data()['visits'];
if ($found !== $count) fwrite(STDOUT, "error $found visits and not $count\n");
""",
    "js": """
(async () => {
  await client.connect();
  let id, count = 0;
  while (!require('fs').existsSync('STOP')) {
    try { id = await visit(id); count += 1; console.log('rounds 1'); }
    catch (error) { console.log(`error ${error.message}`); await new Promise((done) => setTimeout(done, 50)); }
    await new Promise((done) => setTimeout(done, 3));
  }
  const { visits } = await new Session(id).data();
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
    time.sleep(0.003)
if Session(id).data["visits"] != count:
    print("error", Session(id).data, "and not", count)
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
  sleep 0.003
end
found = Session.new(id).data["visits"]
puts "error #{found} visits and not #{count}" if found != count
""",
}
WANTED = '[true,true,{"visits":2},{"visits":1},null]'


def example(language):
    with open(os.path.join(PROJECT, "Sources/Documentation/reference/session-commands.md"), encoding="utf-8") as file:
        section = file.read().split("## The same in five languages")[1].split("\n## ")[0]
    return re.search(rf"```{language}\n(.*?)```", section, re.DOTALL).group(1)


def main():
    _, mode, socket, _ = sys.argv[:4]
    language = os.environ["README_LANGUAGE"]
    command, calls = CALLS[language]
    program = example(language).replace("/run/holdfast/holdfast.sock", socket)
    if mode == "loop":
        os.execvp(command[0], [*command, program + LOOPS[language].replace("STOP", sys.argv[4])])
    program += calls
    done = subprocess.run([*command, program], capture_output=True, text=True, check=False)
    if done.returncode != 0 or done.stdout.strip() != WANTED:
        sys.exit(f"Error: {done.stdout.strip()} is not {WANTED}: {done.stderr.strip()[-500:]}")


if __name__ == "__main__":
    main()
