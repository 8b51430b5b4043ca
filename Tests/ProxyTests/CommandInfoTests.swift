// SPDX-License-Identifier: Apache-2.0
import ProxyTestKit
import Testing

@Suite struct CommandInfoTests {
  @Test(arguments: ["HELLO 2", "HELLO 3"]) func entryHasTheFieldsOfRedis7(hello: String) {
    let rig = Rig.serving()
    #expect(
      rig.send(rig.connect(), hello, "COMMAND INFO get").last
        == "[[get :2 [+readonly] :1 :1 :1 [+@read] [] [] []]]")
  }
}
