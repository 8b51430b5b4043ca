// SPDX-License-Identifier: Apache-2.0
import NIOHTTP1
import Testing

@testable import Operations

/// The password of `metrics.listen`.
struct MetricsAccessTests {
  private static func admits(_ authorization: String?) -> Bool {
    var headers = HTTPHeaders()
    if let authorization { headers.add(name: "Authorization", value: authorization) }
    var access = MetricsAccess()
    access.password = { "a:secret" }
    return access.admits(headers)
  }

  @Test(arguments: [
    ("Basic cHJvbWV0aGV1czphOnNlY3JldA==", true),  // prometheus:a:secret
    ("basic OmE6c2VjcmV0", true),  // :a:secret
    ("Bearer a:secret", true),
    ("Basic cHJvbWV0aGV1czphOnNlY3Jl", false),  // Too short.
    ("Basic a:secret", false), ("Basic", false), ("Bearer", false), ("Digest a:secret", false),
    ("Bearer a:secret x", false), ("", false),
  ]) func onlyThePasswordAdmits(authorization: String, isRight: Bool) {
    #expect(Self.admits(authorization) == isRight)
  }

  @Test func admitsAnonymousRequestOnlyWithoutPassword() {
    #expect(!Self.admits(nil))
    #expect(MetricsAccess().admits(HTTPHeaders()))
  }

  @Test(arguments: [
    ("", ""), ("Zg==", "f"), ("Zm8=", "fo"), ("Zm9v", "foo"), ("Zm9vYmFy", "foobar"),
    ("Zg", "f"), ("Zm8", "fo"),
  ]) func base64IsThatOfRFC4648(text: String, plain: String) {
    #expect(MetricsAccess.bytes(base64: text) == Array(plain.utf8))
  }
}
