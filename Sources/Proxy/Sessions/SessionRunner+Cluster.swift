// SPDX-License-Identifier: Apache-2.0
import RESP
import Sessions

// In a cluster, each step of a command becomes separate runs on the client's lanes.
extension SessionRunner {
  /// Continues a command whose step every shard has answered.
  func advance(_ client: Client, with request: ClusterRequest) {
    let position = request.position
    guard let calls = clusterCalls, let run = request.run, client.sessionRuns[position] === run
    else { return }
    guard case .call(_, let merges) = request.receiver else {
      let isConfirmed = request.replies.allSatisfy { $0 == ClusterCalls.confirmation(true) }
      return finishConfirmation(client, position, isConfirmed: isConfirmed)
    }
    let replies = calls.replies(to: request, merges)
    for lead in replies.dropLast() {
      run.leadReplies? += 1
      lead.withUnsafeBytes { run.operation?.receivedLead($0) }
    }
    replies.last?.withUnsafeBytes { advance(client, position, $0) }
  }

  /// Passes the result of a lane's run to the request that it is a part of.
  func finishPart(_ part: ClusterPart, _ answer: SessionReply, on client: Client) {
    guard let calls = clusterCalls, let lane = client.lane else { return }
    var reply: [UInt8] = []
    answer.write(into: &reply, .two)
    calls.noteReply(reply, to: part)
    calls.cluster.answer(part, reply, on: lane)
  }

  /// Restarts scans after slots have moved, because keys may have moved behind their cursors.
  func restartScans() {
    for client in clients.all {
      for run in client.sessionRuns.all where run.isWalk { run.operation?.masterChanged() }
    }
  }
}
