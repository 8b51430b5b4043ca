// SPDX-License-Identifier: Apache-2.0
import Wording

/// A connection URL without credentials, such as `rediss://host/2` or
/// `redis+sentinel://a,b/mymaster/2`.
struct RedisURL {
  let hosts: String
  let isTLS: Bool
  let isSentinel: Bool
  let segments: [String]

  /// Nil if the scheme is unknown.
  init?(_ text: String) {
    guard let separator = text.firstRange(of: "://") else { return nil }
    let scheme = text[..<separator.lowerBound].lowercased()
    isSentinel = scheme.hasSuffix("+sentinel")
    let base = String(scheme.dropLast(isSentinel ? "+sentinel".count : 0))
    isTLS = ["rediss", "valkeys"].contains(base)
    guard isTLS || ["redis", "valkey", "tcp"].contains(base) else { return nil }
    let rest = text[separator.upperBound...]
    hosts = String(rest.prefix { $0 != "/" })
    segments = rest.dropFirst(hosts.count).split(separator: "/").map(String.init)
  }
}

extension Reader {
  /// Handles an address setting that has URLs or credentials. Returns false if it has neither.
  mutating func applyURLs(_ assignment: Assignment) -> Bool {
    let path = assignment.path
    guard ["redis.address", "sentinel.addresses"].contains(path) else { return false }
    implied[path] = nil
    let whole = Spelling.cleaned(assignment.texts.joined(separator: ","))
    guard whole.contains("://") || whole.contains("@") else { return false }
    let isList = path == "sentinel.addresses"
    guard !whole.contains(where: { "@?#".contains($0) }) else {
      let section = isList ? "sentinel" : "redis"
      complain(
        at: assignment.source, path,
        "an address cannot contain a user, password or options (the value is hidden); save the "
          + "password in a file, and set \(section).passwordFile and \(section).username"
      )
      return true
    }
    guard let values = Self.values(ofURLs: whole, isList: isList),
      values.allSatisfy({ KeyTable.byPath[$0.path]?.accepts($0.texts) == true })
    else {
      complain(
        at: assignment.source, path,
        "invalid URL (the value is hidden); expected redis://host:port"
          + (isList ? " for each sentinel" : "/database")
          + ", rediss:// for TLS, or redis+sentinel://host:port,host:port/master/database")
      return true
    }
    KeyTable.byPath[path]?.copy(Settings(), &settings)
    sources[path] = nil
    implied[path] = values.map {
      Assignment(path: $0.path, texts: $0.texts, source: assignment.source)
    }
    return true
  }

  private static func values(
    ofURLs text: String, isList: Bool
  ) -> [(path: String, texts: [String])]? {
    func words(_ text: String) -> [String] {
      text.split { $0 == "," || $0 == ";" || $0.isWhitespace }.map(String.init)
    }
    var values: [(path: String, texts: [String])] = []
    if let url = RedisURL(text), url.isSentinel {
      guard url.segments.count <= 2, !url.hosts.isEmpty else { return nil }
      values.append(("sentinel.addresses", words(url.hosts)))
      for (path, segment) in zip(["sentinel.master", "redis.database"], url.segments) {
        values.append((path, [segment]))
      }
      if url.isTLS {
        values += [("sentinel.tls.enabled", ["true"]), ("redis.tls.enabled", ["true"])]
      }
    } else if isList {
      let urls = words(text).map { RedisURL($0) }
      let known = urls.compactMap { $0 }
      guard Set(known.map(\.isTLS)).count == 1,
        known.allSatisfy({ $0.segments.isEmpty || $0.segments == ["0"] })
      else { return nil }
      values.append(("sentinel.addresses", zip(urls, words(text)).map { $0?.hosts ?? $1 }))
      if known.contains(where: \.isTLS) { values.append(("sentinel.tls.enabled", ["true"])) }
    } else {
      guard let url = RedisURL(text) else { return nil }
      values.append(("redis.address", [url.hosts]))
      if !url.segments.isEmpty { values.append(("redis.database", url.segments)) }
      if url.isTLS { values.append(("redis.tls.enabled", ["true"])) }
    }
    return values
  }

  /// Applies what the effective URLs imply, with the precedence of each URL's source. This runs
  /// after all sources are read, so that an overridden URL leaves nothing behind.
  mutating func applyImplied() {
    for assignment in implied.keys.sorted().flatMap({ implied[$0] ?? [] }) {
      guard let key = KeyTable.byPath[assignment.path] else { continue }
      let other = source(of: key.path)
      var changed = settings
      guard other.precedence <= assignment.source.precedence,
        key.assign(assignment.texts, &changed) == nil
      else { continue }
      if other.precedence == assignment.source.precedence, key.text(changed) != key.text(settings) {
        complain(
          at: other, key.path, "contradicts the URL (\(assignment.source)); remove one of them")
      } else {
        settings = changed
        sources[key.path] = assignment.source
      }
    }
  }
}
