// SPDX-License-Identifier: Apache-2.0
import RESP
import Testing
import Wording

@testable import holdfast

struct RenamedSettingTests {
  @Test func configShowListsOnlyTheCurrentName() {
    let rows: [(String, RESPValue)] = [
      ("pool.workers", .null), ("pool.shards", .text("pool.workers")),
    ]
    let reply = RESPValue.array(
      rows.map { key, newName in
        .fields([
          ("key", .text(key)), ("value", .text("2")), ("source", .text("f.yaml:3")),
          ("renamed-to", newName),
        ])
      })
    let table = Config.Show.table(reply)
    #expect(table.contains("pool.workers") && !table.contains("pool.shards"))
  }

  @Test func reloadUsesTheCurrentName() {
    let keys = ("needs-restart", RESPValue.array([.text("pool.shards"), .text("listen.path")]))
    let renamed = ("renamed", RESPValue.fields([("pool.shards", .text("pool.workers"))]))
    #expect(
      Reload.names("needs-restart", in: Fields(.fields([keys, renamed])))
        == ["pool.workers (formerly pool.shards)", "listen.path"])
    // An older daemon does not send the field.
    #expect(
      Reload.names("needs-restart", in: Fields(.fields([keys]))) == ["pool.shards", "listen.path"])
  }
}
