// SPDX-License-Identifier: Apache-2.0
import TestSupport

/// What only an operator or a test rig does: for a daemon with `commands.profile: permissive`,
/// which is to let all of it through as it is.
enum AdministrationSequences {
  static func rounds(_ random: inout SeededGenerator) -> [Round] {
    var requests: [Request] = []
    for _ in 0..<random.number(in: 20..<60) {
      switch random.number(in: 0..<12) {
      case 0:
        requests.append(Request("MULTI"))
        for _ in 0..<random.number(in: 1..<4) { requests.append(request(&random)) }
        requests.append(Request("EXEC"))
      case 1, 2: requests.append(request(of: random.pick(outside), &random))
      default: requests.append(request(&random))
      }
    }
    return DataSequences.batches(of: requests, &random)
  }

  private static func request(_ random: inout SeededGenerator) -> Request {
    request(of: random.pick(random.oneIn(2) ? data : administration), &random)
  }

  private static func request(
    of pattern: CommandPattern, _ random: inout SeededGenerator
  ) -> Request { Request(pattern.arguments(&random, value: Vocabulary.value)) }

  /// Not in a transaction: it would be refused, or is answered in the order of a hash table.
  private static let outside = CommandPattern.list(
    """
    SELECT ( 0 | 1 )
    KEYS ( pattern | '*' )
    COMMAND INFO ( command | 'get' | 'config|get' )
    COMMAND LIST FILTERBY PATTERN 'config*'
    CONFIG GET 'set-max-intset-entries' 'list-max-*' 'nosuch'
    """)

  private static let administration = CommandPattern.list(
    """
    CONFIG SET 'hash-max-listpack-entries' ( 2 | 128 | value )
    CONFIG SET 'zset-max-listpack-entries' ( 2 | 128 | 'many' )
    CONFIG SET 'set-max-intset-entries' ( 2 | 512 )
    CONFIG SET 'list-max-listpack-size' ( 2 | -2 )
    CONFIG SET 'maxmemory-samples' ( 3 | 5 ) 'hash-max-listpack-value' ( 8 | 64 )
    CONFIG SET ( 'nosuch' | 'databases' | 'maxmemory-samples' ) value
    CONFIG GET 'hash-max-listpack-entries'
    CONFIG GET ( 'zset-max-listpack-value' | 'MAXMEMORY-samples' | 'timeout' | 'requirepass' )
    CONFIG RESETSTAT
    INFO 'keyspace'
    INFO 'cluster'
    ROLE
    DBSIZE
    COMMAND COUNT
    FLUSHALL [ ASYNC | SYNC | value ]
    FLUSHDB [ ASYNC | SYNC ]
    SWAPDB ( 0 1 | 0 0 | 0 99 | value 1 )
    DEBUG DIGEST-VALUE ( hash | zset | set | list | string )
    DEBUG SLEEP 0
    DEBUG SET-ACTIVE-EXPIRE 1
    DEBUG 'nosuch'
    ACL SETUSER 'reader' ON '+get' '~hash:*' '>secret'
    ACL SETUSER ( 'writer' OFF | 'reader' '+nosuch' )
    ACL GETUSER ( 'reader' | 'nosuch' )
    ACL DELUSER ( 'reader' | 'writer' )
    ACL USERS
    ACL LIST
    SLOWLOG RESET
    LATENCY RESET
    PFDEBUG ENCODING hll
    PFDEBUG GETREG hll
    MEMORY PURGE
    FUNCTION FLUSH
    FUNCTION DELETE 'nosuch'
    SCRIPT KILL
    FUNCTION KILL
    MODULE UNLOAD 'nosuch'
    FAILOVER ABORT
    """)

  private static let data = CommandPattern.list(
    """
    HSET hash ( field value )...
    HLEN hash
    ZADD zset score member
    ZRANGE zset 0 -1
    SADD set ( 1 | 2 | 3 | 4 | 5 | 6 | 7 )...
    RPUSH list member...
    LRANGE list 0 -1
    SET string value
    GET string
    PFADD hll member...
    OBJECT ENCODING ( hash | zset | set | list )
    DEL key
    """)
}
