// SPDX-License-Identifier: Apache-2.0
import Failover
import RESP
import Sessions
import Testing

@testable import Proxy

/// A context and an upstream without a worker, for testing one component at a time.
private final class Bench {
  let context: WorkerContext
  let router: Router
  let sessions: SessionRunner
  let admission: Admission
  let authenticator: Authenticator

  init(_ change: (inout ProxyConfiguration) -> Void = { _ in }) {
    var configuration = ProxyConfiguration()
    change(&configuration)
    context = WorkerContext(configuration)
    router = Router(Routing(), context: context)
    sessions = SessionRunner(context: context, backgroundUpstream: router[.primary])
    admission = Admission(context: context)
    authenticator = Authenticator(context: context, admission: admission)
  }

  var upstream: Upstream { router[.primary] }
  var inspector: Inspector {
    Inspector(context: context, router: router, sessions: sessions, cluster: nil)
  }
  var local: LocalCommands {
    LocalCommands(
      context: context, admission: admission, authenticator: authenticator, inspector: inspector)
  }

  func connect(uid: UInt32 = 1000) -> Client {
    let client = context.clients.insert {
      Client(
        id: $0, number: 1, peer: Peer(pid: 1, uid: uid, gid: uid), listenerKind: .socket,
        origin: .connection, upstream: upstream, configuration: context.configuration,
        nowMilliseconds: context.now)
    }
    admission.admitWithinLimits(client)
    return client
  }

  func parse<Result>(_ line: String, _ body: (RequestArguments) -> Result) -> Result {
    context.reader.withArguments(.command(line.split(separator: " ").map(String.init)), body)
  }

  /// Gives the upstream a master, and returns a shared link on which the handshake is skipped.
  func serve(_ client: Client) throws -> Link {
    let view = MasterView(
      generation: 1, address: NodeAddress(host: "127.0.0.1", port: 1), runID: "a",
      state: .serving(isProvisional: false), fence: nil, replicaCount: 0)
    #expect(upstream.follow(view, nowMilliseconds: 0))
    let link = try #require(upstream.sharedLink(of: client))
    link.phase = .ready
    return link
  }
}

extension Client {
  fileprivate var text: String { String(decoding: output, as: UTF8.self) }
}

@Suite struct ComponentTests {
  @Test func admissionPromotesAReservedClientOnceThereIsRoom() {
    let bench = Bench { $0.clientsMax = 1 }
    let (first, second) = (bench.connect(), bench.connect())
    #expect(!first.admission.isReserved && second.admission.isReserved)
    #expect(!bench.admission.promote(second))
    bench.admission.removeClient(first)
    #expect(bench.admission.promote(second) && !second.admission.isRestricted)
  }

  @Test func theAuthenticatorDelaysTheReplyToAWrongPassword() {
    let bench = Bench {
      $0.guarded = [.socket]
      $0.password = { _ in "secret" }
    }
    let client = bench.connect()
    let result = bench.parse("AUTH wrong") { bench.authenticator.authenticate(client, $0) }
    #expect(result == .doneBefore(.password))
    bench.context.wait(client, for: .password)
    bench.authenticator.endPasswordWaits { _ in }
    #expect(client.text == "")
    bench.context.now = 100
    bench.authenticator.endPasswordWaits { _ in }
    #expect(client.text.hasPrefix("-WRONGPASS") && client.admission.isRestricted)
    #expect(bench.parse("AUTH secret") { bench.authenticator.authenticate(client, $0) } == .done)
    #expect(!client.admission.isRestricted)
  }

  @Test func accessControlLimitsAdministrationToAdministrators() {
    let bench = Bench {
      $0.access = AccessPolicy()
      $0.access?.adminUIDs = [0]
    }
    let access = AccessControl(context: bench.context)
    let (root, app) = (bench.connect(uid: 0), bench.connect())
    #expect(bench.parse("X") { access.mayAdminister(root, $0) && !access.mayAdminister(app, $0) })
    #expect(root.text == "" && app.text.hasPrefix("-DENIED"))
  }

  @Test func localCommandsNeedNoMaster() {
    let bench = Bench()
    let client = bench.connect()
    #expect(bench.parse("ECHO a") { bench.local.handle(client, .echo, $0) } == .done)
    #expect(bench.parse("INFO holdfast") { bench.local.handle(client, .info, $0) } == .done)
    #expect(client.text.hasPrefix("$1\r\na\r\n") && client.text.contains("holdfast_state:waiting"))
    #expect(bench.inspector.snapshot.answeredHere == 2)
  }

  @Test func aSessionCommandWaitsForAMaster() {
    let bench = Bench()
    let client = bench.connect()
    let result = bench.parse("SESSION.CREATE data") { bench.sessions.handle(client, .create, $0) }
    #expect(result == .wait(.master) && client.sessionRuns.isEmpty)
  }

  @Test func aTransactionWaitsForADedicatedConnection() throws {
    let bench = Bench()
    let client = bench.connect()
    _ = try bench.serve(client)
    let dedicated = DedicatedCommands(
      context: bench.context, access: AccessControl(context: bench.context), local: bench.local,
      sessions: bench.sessions)
    let index = bench.context.table.find(named: "MULTI")
    let noFrame = UnsafeRawBufferPointer(start: nil, count: 0)
    #expect(
      bench.parse("MULTI") { dedicated.pin(client, index, $0, noFrame) } == .wait(.dedicatedLink))
    bench.context.wait(client, for: .dedicatedLink)
    let spare = try #require(bench.upstream.pool.all.first { $0.purpose == .spare })
    bench.upstream.dedicatedLinks.offer(spare)
    #expect(client.dedicatedLink == spare.id && client.block == nil)
  }

  @Test func aLostConnectionRetriesOnlyIdempotentCommands() throws {
    let bench = Bench()
    let client = bench.connect()
    let link = try bench.serve(client)
    for command in [["INCR", "n"], ["SETEX", "a", "9", "1"]] {
      [UInt8].command(command).withUnsafeBytes {
        bench.upstream.send(client, $0, .client, on: link)
      }
    }
    link.queue.takeUnsent { $0.count }
    bench.upstream.closeLink(link, event: .timedOut)
    #expect(client.text.hasPrefix("-UNCERTAIN") && link.deferred.count == 1)
    link.phase = .ready
    bench.upstream.retries.resendDue(link, isNew: true)
    #expect(link.queue.bytes == .command(["SETEX", "a", "9", "1"]))
  }

  @Test func theLockTrackerReportsAProcessAfterItsLastConnection() {
    let bench = Bench()
    LockTracker(context: bench.context).processExited(7)
    #expect(bench.context.outbox.takeActions() == [.processSettled(7)])
  }

  @Test func theDrainerHandsOverAnIdleClient() {
    let bench = Bench()
    let client = bench.connect()
    bench.context.drain.begin(at: 0, handOversMax: 1)
    bench.context.now = 200
    Drainer(context: bench.context, router: bench.router, sessions: bench.sessions)
      .endWhatCannotFinish()
    #expect(bench.context.outbox.takeActions() == [.handOver(client.id)])
    #expect(bench.context.drain.handOversLeft == 0)
  }
}

@Suite struct StallDetectorTests {
  private func view(heard: Int64) -> MasterView {
    MasterView(
      generation: 1, address: nil, runID: nil, state: .serving(isProvisional: false), fence: nil,
      replicaCount: 0, heardMilliseconds: heard)
  }

  @Test func onlyAViewFromAfterTheStallIsTrusted() {
    var stall = StallDetector()
    stall.confirm(at: 100)
    #expect(!stall.trusted(view(heard: 99)).isServing && stall.isSuspected)
    #expect(stall.trusted(view(heard: 100)).isServing && !stall.isSuspected)
  }

  @Test func theFirstWriteAfterAGapRaisesASuspicion() {
    var stall = StallDetector()
    stall.noteGap()
    let results = [
      stall.noteWrite(at: 0), stall.suspect(isServing: true, at: 0), stall.noteWrite(at: 1),
    ]
    #expect(results == [true, true, false])
    #expect(stall.trusted(view(heard: -1)).isServing && stall.isCertain == false)
    #expect(!stall.isReportOverdue(at: 999) && stall.isReportOverdue(at: 1_000))
  }
}
