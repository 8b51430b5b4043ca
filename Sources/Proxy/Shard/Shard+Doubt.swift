// SPDX-License-Identifier: Apache-2.0
import Failover

// What a thread knows of the master may be old: it asks before it believes.
extension Shard {
  /// This thread had no turn for a while. Perhaps nothing happened; perhaps it stood still, and has
  /// not heard of a failover. A write that is under way finds out, or else the next one.
  public func wasQuiet(nowMilliseconds: Int64) {
    // A write that was taken just before may have left only afterwards.
    let isWriteUnderWay =
      budget.commands > 0 && now - waiting.lastWriteMilliseconds < LinkEvent.quietMilliseconds
    now = nowMilliseconds
    waiting.hasOldNews = true
    if isWriteUnderWay { askForNews() }
  }

  /// A client's write is about to be sent.
  func noteWrite(_ client: Client) {
    client.writeGeneration = view.generation
    waiting.lastWriteMilliseconds = now
    if waiting.hasOldNews { askForNews() }
  }

  /// Holds the replies to writes until the control plane has told what it knows by now.
  private func askForNews() {
    waiting.hasOldNews = false
    guard view.isServing, waiting.doubt == nil else { return }
    held.doubt()
    waiting.doubt = Doubt(sinceMilliseconds: now, isStandstill: false, toldMilliseconds: now)
    reportDoubt(isRepeated: false)
  }

  /// The view as far as it may be believed: one that was on its way while this thread stood still
  /// does not end the doubt.
  func settlingDoubt(_ news: MasterView) -> MasterView {
    guard let doubt = waiting.doubt else { return news }
    if doubt.isAnswered(by: news) {
      waiting.doubt = nil
      return news
    }
    guard doubt.isStandstill, news.isServing else { return news }
    var view = news
    view.state = .waiting(reason: "holdfastd was stalled and is re-verifying the master")
    return view
  }

  /// A report may be lost in a crowd of others: it is repeated until there is a view.
  func repeatDoubt() {
    guard let doubt = waiting.doubt, now - doubt.toldMilliseconds >= 1_000 else { return }
    reportDoubt(isRepeated: true)
  }

  func reportDoubt(isRepeated: Bool) {
    guard let doubt = waiting.doubt else { return }
    waiting.doubt?.toldMilliseconds = now
    let event = doubt.isStandstill ? LinkEvent.stoodStill(isRepeated: isRepeated) : .wasQuiet
    outbox.append(.report(LinkReport(generation: view.generation, event: event)))
  }
}
