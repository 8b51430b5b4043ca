// SPDX-License-Identifier: Apache-2.0
import RESP
import Sessions

/// Scripts that apps loaded or ran, so that a new master or another shard can be given them.
struct AppScripts {
  private var loaded: ScriptMemory
  /// Scripts that apps ran by their text, and never loaded.
  private var evaluated: ScriptMemory

  init(_ configuration: ProxyConfiguration) {
    var memory = ScriptMemory()
    memory.countMax = configuration.scriptsMax
    memory.bytesMax = configuration.scriptBytesMax
    (loaded, evaluated) = (memory, memory)
  }

  var digests: [ScriptDigest] { loaded.order + evaluated.order }

  func loadCommand(of digest: ScriptDigest) -> [UInt8]? { loaded[digest] ?? evaluated[digest] }

  /// Remembers a script that an app runs by its text: the app may later name it by its digest.
  mutating func ran(_ text: UnsafeRawBufferPointer) { evaluated.note(text) }

  mutating func loaded(_ digest: ScriptDigest, by command: [UInt8]) {
    loaded.remember(digest, command: command)
  }
}

/// A bounded set of scripts. The oldest are dropped for new ones.
struct ScriptMemory {
  var countMax = 256
  var bytesMax = 4 << 20
  private var bodies: [ScriptDigest: [UInt8]] = [:]
  private(set) var order: [ScriptDigest] = []
  private var bytes = 0
  /// Hashes of the texts passed to ``note(_:)``, so that each digest is computed only once.
  private var noted: Set<Int> = []
  private static let notedMax = 4096

  subscript(_ digest: ScriptDigest) -> [UInt8]? { bodies[digest] }

  /// Remembers a script by its text, as Redis does when it runs one (`EVAL`): clients name it by
  /// its digest from then on.
  mutating func note(_ text: UnsafeRawBufferPointer) {
    var hasher = Hasher()
    hasher.combine(bytes: text)
    guard noted.insert(hasher.finalize()).inserted else { return }
    if noted.count > Self.notedMax { noted.removeAll() }
    // A script that names such a channel is refused, and must not run by its digest either.
    guard OwnChannel.within(text) == nil else { return }
    var command: [UInt8] = []
    command.writeCommand([Array("SCRIPT".utf8), Array("LOAD".utf8), Array(text)])
    if let digest = ScriptDigest(Script.digest(of: text)) { remember(digest, command: command) }
  }

  mutating func remember(_ digest: ScriptDigest, command: [UInt8]) {
    if let place = order.firstIndex(of: digest) {
      // The script is still in use.
      order.append(order.remove(at: place))
      return
    }
    guard command.count <= bytesMax else { return }
    bodies[digest] = command
    order.append(digest)
    bytes += command.count
    while order.count > countMax || bytes > bytesMax {
      bytes -= bodies.removeValue(forKey: order.removeFirst())?.count ?? 0
      // A forgotten script is noted again when it runs again.
      noted.removeAll()
    }
  }
}
