<?php
// SPDX-License-Identifier: Apache-2.0

/**
 * PHP's sessions as Holdfast's own, with phpredis.
 *
 *     ini_set('session.use_strict_mode', '1');
 *     $sessions = new HoldfastSessionHandler('/run/holdfast/holdfast.sock');
 *     session_set_save_handler($sessions, true);
 *     session_start();
 *
 *     $sessions->login('ann');                 // when the password was right: the session gets another id
 *     session_destroy();                       // logout
 *     $sessions->devices('ann');               // the user's sessions; end('ann', $handle) ends one
 *     $sessions->logOutEverywhere('ann', session_id());
 *
 * For Laravel and Symfony see Sources/Documentation/frameworks/laravel.md and symfony.md.
 *
 * A session that nobody uses ends after $idleSeconds, whatever `session.gc_maxlifetime` says.
 * Requests of one session wait for each other, as with PHP's files; $isLocking = false: the last one that writes wins.
 * A visitor who has nothing to keep gets no key in Redis. A request beside a login leaves the new cookie alone.
 */
final class HoldfastSessionHandler implements
    SessionHandlerInterface,
    SessionIdInterface,
    SessionUpdateTimestampHandlerInterface
{
    private const LOCK_MILLISECONDS = '30000';
    private const WAIT_MILLISECONDS = '15000';

    private ?Redis $redis = null;
    /** What Redis has of the session, and under which id; null: nothing. */
    private ?string $data = null;
    private string $version = '';
    private ?string $id = null;
    private ?string $token = null;
    private ?string $locked = null;
    /** An id that was made and is not written yet. */
    private ?string $made = null;
    /** The id that `validateId` has just read, for the `read` that follows it. */
    private ?string $validated = null;
    /** Why `validateId` could not read it. */
    private ?Exception $failure = null;
    /** Whose session it is; null: a visitor's. */
    private ?string $user = null;
    /** The app has said whose it is. */
    private bool $isTold = false;
    /** Another request has logged in or out meanwhile: what this one changes is dropped. */
    private bool $isOver = false;
    /** The user's session was ended elsewhere before this request gave it another id: only a login begins a new one. */
    private bool $isEnded = false;
    /** This request has written the session, and has given its lock back. */
    private bool $isSaved = false;

    public function __construct(
        private string $socket = '/run/holdfast/holdfast.sock',
        private bool $isLocking = true,
        private int $idleSeconds = 7200,
        private int $days = 30,
        private ?Closure $onUnknownID = null,
    ) {
    }

    // What PHP calls.

    public function open(string $path, string $name): bool
    {
        return true;
    }

    public function create_sid(): string
    {
        // Nobody has it: it need not be asked for.
        return $this->made = bin2hex(random_bytes(32));
    }

    public function validateId(string $id): bool
    {
        // PHP asks for a made id too, while another session is open: what is known of that one must stay.
        if ($id === '' || $id === $this->made || self::isRenewing()) {
            $this->made = $id; // Symfony lets PHP make its ids.
            return false;
        }
        $this->validated = $id;
        try {
            $this->find($id);
        } catch (Exception $failure) {
            // PHP would take the id for unknown and give the visitor another one: `read` throws it.
            $this->failure = $failure;
        }
        return $this->failure !== null || $this->data !== null || $this->isOver;
    }

    public function read(string $id): string
    {
        // A worker that serves many requests (Octane) keeps this object, and what it knows is of the last one.
        $this->validated === $id || $this->find($id);
        [$failure, $this->failure, $this->validated] = [$this->failure, null, null];
        $failure === null || throw $failure;
        if ($this->data === null && $this->onUnknownID !== null) {
            $this->isOver = false; // What comes now is written under the new id.
            ($this->onUnknownID)();
        }
        return $this->data ?? '';
    }

    public function write(string $id, string $data): bool
    {
        [$wasSaved, $this->isSaved] = [$this->isSaved, true];
        if ($this->isOver || $this->isEnded || $this->id === $id && $this->data === $data) {
            $this->unlock();
            return true;
        }
        if ($this->id !== $id || $this->data === null) {
            if (in_array($data, ['', 'a:0:{}'], true)) {
                return true; // An empty session is none.
            }
            // A made id is new; an old one is not given out again.
            $options = [...$this->times(), ...($this->user === null ? [] : ['USER', $this->user])];
            $this->isOver = $this->ask('SESSION.CREATE', $data, 'ID', $id, ...$options) === 'IDTAKEN';
            $this->version = '1';
        } else {
            $answer = $this->token === null ? 'LOCKLOST' : $this->ask('SESSION.SET', $id, $data, 'TOKEN', $this->token);
            if ($answer === 'LOCKLOST') {
                // A restart of the daemon frees it, as an earlier write of this request does. Where nobody has written
                // since, nothing is lost; else an error says so. Laravel goes on after `save`: there the last one wins.
                $isLastWinning = !$this->isLocking || $wasSaved && $this->onUnknownID !== null;
                $version = $isLastWinning ? [] : ['VERSION', $this->version];
                $answer = $this->ask('SESSION.SET', $id, $data, ...$version);
            }
            $this->isOver = $answer === 'NOSESSION';
            // Without a replica in time the master has it all the same: no page fails for that.
            $this->version = (string) ($answer === 'UNREPLICATED' ? (int) $this->version + 1 : $answer);
        }
        [$this->id, $this->data] = [$id, $data];
        $this->unlock(); // Laravel closes nothing.
        return true;
    }

    /** Reading it was its use. */
    public function updateTimestamp(string $id, string $data): bool
    {
        return true;
    }

    public function destroy(string $id): bool
    {
        $staysTheUsers = $this->user !== null && ($this->isTold || self::isRenewing());
        if ($staysTheUsers && $this->data !== null) {
            // A logout elsewhere does not wait for the lock.
            $this->isEnded = $this->ask('SESSION.GET', $id, 'REASON') === 'NOSESSION';
        }
        if (self::isRenewing()) {
            // Requests that still have the old id hear that it was replaced, and leave the new cookie alone. Should the
            // answer be lost, the successor ends by itself.
            $made = $this->ask('SESSION.REGENERATE', $id, 'GRACE', '0', 'IDLE', '1');
            $id = is_array($made) ? $made[0] : $id;
        }
        $this->ask('SESSION.DESTROY', $id);
        $this->data = null;
        $this->user = $staysTheUsers ? $this->user : null;
        return true;
    }

    public function close(): bool
    {
        $this->unlock();
        $this->id = $this->data = $this->made = null;
        if (!self::isRenewing()) {
            [$this->user, $this->isTold, $this->isEnded] = [null, false, false];
        }
        $this->isOver = false;
        return true;
    }

    public function gc(int $seconds): int
    {
        return 0;
    }

    // What the app calls.

    /** The session is the user's from here on, under another id, in one step. Before the page's first byte. */
    public function login(string $user): void
    {
        $data = (string) session_encode();
        $options = ['USER', $user, ...$this->times()];
        $made = $this->data === null
            ? $this->ask('SESSION.CREATE', $data, ...$options)
            : $this->ask('SESSION.REGENERATE', session_id(), 'DATA', $data, 'LOGIN', ...$options);
        // It has ended meanwhile, as by a second click: whoever logs in gets a session.
        $made = $made === 'NOSESSION' ? $this->ask('SESSION.CREATE', $data, ...$options) : $made;
        if (!is_array($made)) {
            throw new RuntimeException("$made: the session has ended meanwhile");
        }
        session_abort();
        session_id($made[0]);
        session_start();
    }

    /** Whose is what will be written under a new id; null: nobody's. For frameworks that make ids themselves. */
    public function belongsTo(int|string|null $user): void
    {
        [$this->user, $this->isTold, $this->isEnded] = [$user === null ? null : (string) $user, true, false];
    }

    /** The user's sessions: arrays of handle, created, seen, ttl, ip, meta (times in ms). */
    public function devices(string $user): array
    {
        $rows = [];
        for ($cursor = '0'; $cursor !== null; $cursor = $next === '0' ? null : $next) {
            [$next, $page] = $this->ask('SESSION.LIST', $user, 'CURSOR', $cursor);
            foreach ($page as $row) {
                $rows[] = array_combine(['handle', 'created', 'seen', 'ttl', 'ip', 'meta'], $row);
            }
        }
        return $rows;
    }

    public function end(string $user, string $handle): bool
    {
        return $this->ask('SESSION.KILL', $user, $handle)[0] === 1;
    }

    /** Ends all of them, but for one. Returns how many. */
    public function logOutEverywhere(string $user, ?string $exceptID = null): int
    {
        return $this->ask('SESSION.LOGOUTALL', $user, ...($exceptID === null ? [] : ['EXCEPT', $exceptID]))[0];
    }

    // Holdfast.

    private function find(string $id): void
    {
        if ($id === $this->made) {
            [$this->id, $this->data, $this->isOver] = [$id, null, false];
            return;
        }
        if ($this->isLocking && $this->token === null) {
            // Freed with the connection, which ends with the request, whatever happens to it.
            $options = ['TTL', self::LOCK_MILLISECONDS, 'WAIT', self::WAIT_MILLISECONDS, 'SCOPE', 'CONNECTION'];
            // A slow page may hold it for longer than one wait. After three this one goes on without.
            for ($try = 0, $lock = 'LOCKBUSY'; $try < 3 && $lock === 'LOCKBUSY'; $try++) {
                $lock = $this->ask('SESSION.LOCK', $id, ...$options);
            }
            [$this->token, $this->locked] = is_array($lock) ? [$lock[0], $id] : [null, null];
        }
        $found = $this->ask('SESSION.GET', $id, 'REASON');
        $this->id = $id;
        [$this->data, $this->version] = is_array($found) ? [$found[0], (string) $found[1]] : [null, ''];
        [$this->user, $this->isTold] = [is_array($found) && is_string($found[2]) ? $found[2] : null, false];
        $this->isOver = $found === 'NOSESSION regenerated';
        $this->isEnded = $this->isSaved = false;
    }

    /** Whether PHP goes on with the session under another id: it stays its user's. An emptied one is a logout. */
    private static function isRenewing(): bool
    {
        if (empty($_SESSION)) {
            return false;
        }
        $callers = array_column(debug_backtrace(DEBUG_BACKTRACE_IGNORE_ARGS, 5), 'function');
        return in_array('session_regenerate_id', $callers, true);
    }

    private function unlock(): void
    {
        if ($this->token !== null) {
            $this->ask('SESSION.UNLOCK', $this->locked, $this->token);
            $this->token = null;
        }
    }

    private function times(): array
    {
        return ['IDLE', (string) $this->idleSeconds, 'ABSOLUTE', (string) ($this->days * 86400)];
    }

    /** The answer; or the error's word where it is one that the handler knows what to do with. */
    private function ask(string ...$words): mixed
    {
        for ($try = 0;; $try++) {
            try {
                if ($this->redis === null) {
                    $this->redis = new Redis();
                    $this->redis->connect($this->socket, 0, 25);
                    $this->redis->setOption(Redis::OPT_READ_TIMEOUT, 25);
                }
                $this->redis->clearLastError();
                $answer = @$this->redis->rawCommand(...$words);
                $error = $this->redis->getLastError();
                if ($answer === false && $error === null) {
                    // No command used here answers so: phpredis has a notice alone for what it could not send.
                    throw new RedisException('the connection to Holdfast was lost');
                }
                break;
            } catch (RedisException $exception) {
                // phpredis throws errors whose words it does not know, as it does where the connection is lost.
                $error = $exception->getMessage();
                if (preg_match('/^[A-Z]+ /', $error)) {
                    break;
                }
                // A restart of the daemon has closed it. Each command may be sent again.
                $this->redis = null;
                $try < 2 || throw $exception;
            }
        }
        if ($error === null) {
            return $answer;
        }
        if (str_starts_with($error, 'NOSESSION regenerated')) {
            return 'NOSESSION regenerated';
        }
        $word = strstr($error, ' ', true);
        $known = ['NOSESSION', 'IDTAKEN', 'LOCKBUSY', 'LOCKLOST', 'UNREPLICATED'];
        return in_array($word, $known, true) ? $word : throw new RuntimeException($error);
    }
}
