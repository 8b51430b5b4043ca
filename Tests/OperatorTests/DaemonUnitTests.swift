// SPDX-License-Identifier: Apache-2.0
import Testing

@testable import holdfast

struct DaemonUnitTests {
  /// A host with the plain unit and one instance, which has its own timeout and address filter.
  private func systemd(_ command: String) -> String {
    if command.contains("-p Listen") {
      return """
        Listen=/run/holdfast/holdfast.sock (Stream)
        Id=holdfastd.socket

        Listen=127.0.0.1:6390 (Stream)
        Listen=/srv/shop/redis.sock (Stream)
        Id=holdfastd@shop-1.socket

        """
    }
    let replies = [
      "unit/holdfastd_2eservice ": "t 20000000\n",
      "unit/holdfastd_40shop_2d1_2eservice ": "t 3000000\n",
      "IPAddressAllow 'holdfastd.service'": "10.0.0.0/8\n",
      "IPAddressDeny 'holdfastd@shop-1.service'": "0.0.0.0/0 ::/0\n",
      "IPAddressAllow 'holdfastd@shop-1.service'": "127.0.0.0/8 203.0.113.0/24\n",
    ]
    return replies.first { command.contains($0.key) }?.value ?? "\n"
  }

  @Test func doctorReadsTheInstanceThatOwnsTheSocket() throws {
    let unit = try #require(DaemonUnit(socket: "/srv/shop/redis.sock", shell: systemd))
    #expect(unit.name == "holdfastd@shop-1.service")
    #expect(unit.stopMilliseconds == 3000)
    #expect(unit.allowedNetworks == ["127.0.0.0/8", "203.0.113.0/24"])
  }

  @Test func theDefaultSocketBelongsToThePlainUnit() throws {
    let unit = try #require(DaemonUnit(socket: "/run/holdfast/holdfast.sock", shell: systemd))
    #expect(unit.stopMilliseconds == 20_000 && unit.allowedNetworks.isEmpty)
  }

  @Test func aDaemonOutsideSystemdHasNoUnit() {
    #expect(DaemonUnit(socket: "/tmp/other.sock", shell: systemd)?.name == nil)
    #expect(DaemonUnit(socket: "/run/holdfast/holdfast.sock", shell: { _ in "" })?.name == nil)
  }
}
