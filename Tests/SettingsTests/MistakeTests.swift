// SPDX-License-Identifier: Apache-2.0
import Testing

@testable import Settings

/// Common mistakes get advice that fixes them.
struct MistakeTests {
  @Test(arguments: [
    "redis: redis://h:6379", "redis: redis:6379", "redis:\n  redis://:hunter2@h", "redis: h",
  ])
  func aSectionWithAnAddressPointsToTheKey(yaml: String) throws {
    #expect(
      try problems(yaml) == [
        "f.yaml:1: redis: is a section and cannot have a value; write "
          + "`address: redis://10.0.0.1:6379` indented below it"
      ])
  }

  @Test func tlsAsABooleanPointsToEnabled() throws {
    #expect(
      try problems(minimum + "redis:\n  tls: yes\n") == [
        "f.yaml:5: redis.tls: is a section and cannot have a value; write `enabled: true` indented "
          + "below it"
      ])
  }

  @Test(arguments: [
    ("sentinel:\naddresses: [a]\n", "2: addresses", "`sentinel:`"),
    ("sentinel:\n  addresses: [a]\nmaster: m\n", "3: master", "`sentinel:`"),
    (minimum + "passwordFile: /p\n", "4: passwordFile", "`sentinel:`"),
    (minimum + "  tls:\n  enabled: true\n", "5: enabled", "`tls:`"),
    (minimum + "metrics:\nlisten: 127.0.0.1:9736\n", "5: listen", "`metrics:`"),
    (minimum + "ttlSeconds: 1\n", "4: ttlSeconds", "`rewrites:`"),
    ("tls: yes\n" + minimum, "1: tls", "`redis:`, `sentinel:` or `tcp:`"),
  ])
  func anUnindentedKeyNamesItsSection(yaml: String, key: String, sections: String) throws {
    #expect(
      try problems(yaml) == ["f.yaml:\(key) is outside its section; indent it under \(sections)"])
  }

  @Test(arguments: [
    ("rewrites:\n  ttlPrefixes: ", "sess:*"), ("access:\n  rules: ", "uid=1 keys=sess:*"),
  ])
  func theAdviceForAPatternIsValidYAML(key: String, value: String) throws {
    let warning = try #require(try load(minimum + key + value).warnings.first)
    let advice = try #require(warning.firstMatch(of: /as in (.*) \(/)?.1)
    #expect(advice.contains("sess:"))
    #expect(try load(minimum + key + advice).warnings == [])
  }

  @Test(arguments: [
    "commands: {allow: [FLUSHAL]}", "commands: {allow: flushdb flushal}",
    "access: {rules: [uid=1 commands=FLUSHAL]}",
  ])
  func aMisspelledCommandGetsASuggestion(yaml: String) throws {
    let found = try problems(minimum + yaml)
    #expect(found.count == 1 && found.joined().hasPrefix("f.yaml:4: "))
    #expect(found.joined().hasSuffix(#"unknown command "FLUSHAL"; did you mean FLUSHALL?"#))
  }

  /// This is not an error, because earlier releases start with such a file.
  @Test func aCommandThatCannotBeAllowedIsLogged() throws {
    let warnings = try load(minimum + "commands: {allow: [FLUSHDB, CLIENT KILL]}").inputWarnings
    #expect(warnings.count == 1)
    #expect(warnings.joined().hasPrefix("commands.allow: CLIENT|KILL cannot be allowed"))
  }
}
