/// One member of a PBFT group (Castro and Liskov, 1999, with signatures), with the rules and names of `src/pbft`. Each batch
/// is followed by a checkpoint. Not modelled: requests, clocks and snapshots. pbft.qnt describes the group and its faulty
/// member.
module member {
  type Id = str
  /// Ten times the view in which it was first proposed, plus 1. Plus 2 for the second batch that the liar proposes for a
  /// number.
  type Batch = int
  /// What a member votes for, for one number.
  type Choice = { view: int, batch: Batch }
  type Proposal = { number: int, batch: Batch }
  /// All batches executed up to a checkpoint. Its length is the number of the last one.
  type State = List[Batch]
  /// A view change: the sender's stable checkpoint, and what it has prepared after that, for each number in the highest view.
  type Change = { view: int, stable: State, prepared: int -> Choice }
  /// What a new view starts with: everything up to `from`, then these batches.
  type Plan = { from: int, batches: List[Batch] }

  type Word =
    | PrePrepare(Proposal)
    | Prepare(Proposal)
    | Commit(Proposal)
    | Checkpoint(State)
    | ViewChange(Change)
    | NewView({ changes: Id -> Change, proposed: List[Batch] })
  /// Sent to all members. The view of a checkpoint is 0.
  type Message = { from: Id, view: int, word: Word }

  type Member = {
    id: Id,
    view: int,
    // True: it takes part in `view`. False: it has asked for `view` and votes in none.
    isActive: bool,
    plan: Plan,
    accepted: int -> Choice,
    // The accepted batches of all views: a later view may decide one that was replaced.
    batches: Set[Proposal],
    prepared: int -> Choice,
    decided: int -> Batch,
    log: State,
    // The stable checkpoint. Numbers up to here are settled.
    stable: int,
    // Messages received: the newest from each sender, and the first in each view.
    prepares: (int, Id) -> Choice,
    commits: (int, Id) -> Choice,
    checkpoints: (int, Id) -> State,
    changes: Id -> Change,
    saying: Set[Message],
  }

  pure val places = ["m1", "m2", "m3", "m4"]
  pure val ids = Set("m1", "m2", "m3", "m4")
  /// Any two quorums share a correct member. There are enough correct members for one.
  pure val quorum = 3
  /// At least one of so many members is correct.
  pure val weak = 2
  /// How many numbers after the stable checkpoint can be in progress.
  pure val window = 2
  pure val nullBatch = 0
  pure val nobody: Id -> Change = Map()

  pure def newcomer(id: Id): Member = {
    id: id, view: 1, isActive: true, plan: { from: 0, batches: [] }, accepted: Map(), batches: Set(), prepared: Map(),
    decided: Map(), log: [], stable: 0, prepares: Map(), commits: Map(), checkpoints: Map(), changes: nobody, saying: Set(),
  }

  pure def larger(a: int, b: int): int = if (a > b) a else b
  /// The numbers after `first`, up to `last`.
  pure def behind(first: int, last: int): List[int] = range(first + 1, last + 1)
  pure def primaryOf(view: int): Id = places[(view - 1) % 4]
  pure def isPrimary(m: Member): bool = m.isActive and primaryOf(m.view) == m.id
  pure def isInWindow(m: Member, number: int): bool = number > m.stable and number <= m.stable + window
  pure def only(known: k -> v, isKept: k => bool): k -> v = known.keys().filter(isKept).mapBy(key => known.get(key))
  pure def has(known: k -> v, key: k, value: v): bool = key.in(known.keys()) and known.get(key) == value
  pure def hasAccepted(m: Member, number: int): bool =
    number.in(m.accepted.keys()) and m.accepted.get(number).view == m.view

  pure def say(m: Member, view: int, word: Word): Member =
    { ...m, saying: m.saying.union(Set({ from: m.id, view: view, word: word })) }

  // ── votes ──

  pure def note(votes: (int, Id) -> Choice, number: int, id: Id, choice: Choice): (int, Id) -> Choice = {
    val isLate = (number, id).in(votes.keys()) and votes.get((number, id)).view >= choice.view
    if (isLate) votes else votes.put((number, id), choice)
  }

  pure def count(votes: (int, Id) -> v, number: int, word: v): int =
    ids.filter(id => votes.has((number, id), word)).size()

  // ── from pre-prepare to execution ──

  /// The pre-prepare is the primary's vote; with the prepares of others it makes a quorum. Once a quorum has prepared a
  /// batch, every later view includes it.
  pure def prepare(m: Member, number: int): Member = {
    val isReady = m.hasAccepted(number) and {
      val choice = m.accepted.get(number)
      not(m.prepared.has(number, choice)) and m.prepares.count(number, choice) >= quorum - 1
    }
    if (not(isReady)) m else {
      val choice = m.accepted.get(number)
      { ...m, prepared: m.prepared.put(number, choice), commits: m.commits.note(number, m.id, choice) }
        .say(choice.view, Commit({ number: number, batch: choice.batch }))
    }
  }

  pure def hasBatch(m: Member, number: int, batch: Batch): bool = { number: number, batch: batch }.in(m.batches)

  /// Decided by the commits of a quorum, in any view.
  pure def decide(m: Member, number: int): Member = {
    val words = ids.filter(id => (number, id).in(m.commits.keys())).map(id => m.commits.get((number, id)))
    val agreed = words.filter(word => m.commits.count(number, word) >= quorum and m.hasBatch(number, word.batch))
    if (number.in(m.decided.keys())) m
    else agreed.fold(m, (_, word) => { ...m, decided: m.decided.put(number, word.batch) })
  }

  /// A checkpoint is stable once a quorum has the same state there and this member has reached it.
  pure def settle(m: Member, number: int): Member = {
    val isStable = ids.exists(id => and {
      (number, id).in(m.checkpoints.keys()),
      m.checkpoints.count(number, m.checkpoints.get((number, id))) >= quorum,
    })
    if (number > m.stable and number <= m.log.length() and isStable) { ...m, stable: number } else m
  }

  pure def execute(m: Member): Member = {
    val number = m.log.length() + 1
    if (not(number.in(m.decided.keys()))) m else {
      val log = m.log.append(m.decided.get(number))
      { ...m, log: log, checkpoints: m.checkpoints.put((number, m.id), log) }.say(0, Checkpoint(log)).settle(number)
    }
  }

  /// Takes all steps that follow from new messages for these numbers.
  pure def goOn(m: Member, numbers: List[int]): Member = {
    val agreed = numbers.foldl(m, (after, number) => after.prepare(number).decide(number))
    behind(0, window).foldl(agreed, (after, _) => after.execute())
  }

  // ── pre-prepares ──

  /// Votes for a batch. There is no second vote for that number in this view.
  pure def accept(m: Member, number: int, batch: Batch): Member = {
    val choice = { view: m.view, batch: batch }
    val proposal = { number: number, batch: batch }
    val after = { ...m, accepted: m.accepted.put(number, choice), batches: m.batches.union(Set(proposal)) }
    if (isPrimary(m)) after else { ...after, prepares: m.prepares.note(number, m.id, choice) }.say(m.view, Prepare(proposal))
  }

  pure def endOf(plan: Plan): int = plan.from + plan.batches.length()

  /// The primary always has something to propose, but waits until it has everything that its view started with.
  pure def propose(m: Member): Member = {
    val last = endOf(m.plan)
    val isReady = isPrimary(m) and 1.to(last).forall(number => number <= m.log.length() or m.hasAccepted(number))
    if (not(isReady)) m else behind(last, m.stable + window).foldl(m, (after, number) => {
      val batch = 10 * m.view + 1
      if (after.hasAccepted(number)) after
      else after.say(m.view, PrePrepare({ number: number, batch: batch })).accept(number, batch)
    })
  }

  /// The view started after a checkpoint that covers this number, even if this member has not reached it; or this member has
  /// executed another batch.
  pure def isSettled(m: Member, number: int, batch: Batch): bool =
    number <= m.plan.from or (number <= m.log.length() and m.log[number - 1] != batch)

  pure def hearPrePrepare(m: Member, message: Message, number: int, batch: Batch): Member = {
    val isPlanned = number > m.plan.from and number <= endOf(m.plan)
    val isRight = if (isPlanned) batch == m.plan.batches[number - m.plan.from - 1] else batch / 10 == m.view
    val isAwaited = and {
      m.isActive, message.view == m.view, message.from == primaryOf(m.view), m.isInWindow(number),
      not(m.hasAccepted(number)),
    }
    val isAcceptable = isAwaited and isRight and not(m.isSettled(number, batch))
    if (isAcceptable) m.accept(number, batch).goOn([number]) else m
  }

  // ── view changes ──

  /// What may have been decided in earlier views: for each number after the highest checkpoint, the batch prepared in the
  /// highest view. If none was prepared, none was decided.
  pure def planOf(changes: Id -> Change): Plan = {
    val shown = changes.keys().map(id => changes.get(id))
    val from = shown.map(change => change.stable.length()).fold(0, larger)
    val last = shown.map(change => change.prepared.keys().fold(0, larger)).fold(from, larger)
    val batches = behind(from, last).foldl([], (before, number) => {
      val proofs = shown.filter(change => number.in(change.prepared.keys())).map(change => change.prepared.get(number))
      val newest = proofs.fold({ view: 0, batch: nullBatch }, (a, b) => if (b.view > a.view) b else a)
      before.append(newest.batch)
    })
    { from: from, batches: batches }
  }

  pure def enter(m: Member, view: int, plan: Plan): Member = {
    val planned = behind(plan.from, endOf(plan))
    planned.foldl({ ...m, view: view, isActive: true, plan: plan }, (after, number) => {
      val isNew = after.isInWindow(number) and not(after.hasAccepted(number))
      if (isNew) after.accept(number, plan.batches[number - plan.from - 1]) else after
    }).goOn(planned)
  }

  /// The primary starts its view once it has the view changes of a quorum.
  pure def begin(m: Member): Member = {
    val ready = places.select(id => id.in(m.changes.keys()) and m.changes.get(id).view == m.view)
    if (m.isActive or primaryOf(m.view) != m.id or ready.length() < quorum) m else {
      val changes = ready.slice(0, quorum).foldl(nobody, (chosen, id) => chosen.put(id, m.changes.get(id)))
      val plan = planOf(changes)
      m.say(m.view, NewView({ changes: changes, proposed: plan.batches })).enter(m.view, plan)
    }
  }

  /// Asks for a later view, and votes in no earlier one from now on.
  pure def leave(m: Member, view: int): Member = {
    val proven = m.prepared.only(number => number > m.stable)
    val change = { view: view, stable: m.log.slice(0, m.stable), prepared: proven }
    { ...m, view: view, isActive: false, changes: m.changes.put(m.id, change) }.say(view, ViewChange(change)).begin()
  }

  /// Follows the primary if it gives up its own view. Follows others only once one of them must be correct, and only to the
  /// nearest view.
  pure def hearChange(m: Member, from: Id, change: Change): Member = {
    val isOld = change.view < m.view or (change.view == m.view and m.isActive)
    val isKnown = from.in(m.changes.keys()) and m.changes.get(from).view >= change.view
    if (isOld or isKnown) m else {
      val heard = { ...m, changes: m.changes.put(from, change) }
      val later = ids.filter(id => id.in(heard.changes.keys()) and heard.changes.get(id).view > m.view)
      val nearest = later.map(id => heard.changes.get(id).view).fold(change.view, (a, b) => if (a < b) a else b)
      val isResignation = m.isActive and from == primaryOf(m.view) and change.view == m.view + 1
      if (isResignation or later.size() >= weak) heard.leave(nearest) else heard.begin()
    }
  }

  /// Each member computes itself what the view must start with, and accepts nothing else.
  pure def hearNewView(m: Member, view: int, plan: Plan, proposed: List[Batch]): Member = {
    val isOld = view < m.view or (view == m.view and m.isActive)
    if (isOld or proposed != plan.batches) m else m.enter(view, { ...plan, batches: proposed })
  }

  /// The commits of a quorum prove a decision, whoever sends them. If they are of a later view, that view has started: the
  /// member asks for it, and accepts nothing in it before it has seen its plan.
  pure def learn(m: Member, number: int, choice: Choice): Member = {
    val after = if (choice.view > m.view) m.leave(choice.view) else m
    { ...after, decided: after.decided.put(number, choice.batch) }.goOn([number])
  }

  /// Loses all messages of others. Its own votes in this view are on disk and still count.
  pure def restart(m: Member): Member = {
    val after = {
      ...m, prepares: m.prepares.only(key => key._2 == m.id and m.prepares.get(key).view == m.view),
      commits: m.commits.only(key => key._2 == m.id and m.commits.get(key).view == m.view),
      checkpoints: m.checkpoints.only(key => key._2 == m.id), changes: m.changes.only(id => id == m.id),
      decided: m.decided.only(number => number <= m.log.length()),
    }
    if (m.isActive) after.enter(m.view, m.plan) else after
  }

  pure def hear(m: Member, message: Message): Member = match message.word {
    | PrePrepare(proposal) => hearPrePrepare(m, message, proposal.number, proposal.batch)
    | Prepare(vote) =>
      // The pre-prepare is the primary's vote, so its prepares do not count.
      if (not(m.isInWindow(vote.number)) or message.from == primaryOf(message.view)) m
      else {
        val choice = { view: message.view, batch: vote.batch }
        { ...m, prepares: m.prepares.note(vote.number, message.from, choice) }.goOn([vote.number])
      }
    | Commit(vote) =>
      if (not(m.isInWindow(vote.number))) m
      else {
        val choice = { view: message.view, batch: vote.batch }
        { ...m, commits: m.commits.note(vote.number, message.from, choice) }.goOn([vote.number])
      }
    | Checkpoint(state) => {
      val key = (state.length(), message.from)
      if (not(m.isInWindow(state.length())) or key.in(m.checkpoints.keys())) m
      else { ...m, checkpoints: m.checkpoints.put(key, state) }.settle(state.length())
    }
    | ViewChange(change) => hearChange(m, message.from, change)
    | NewView(begun) => hearNewView(m, message.view, planOf(begun.changes), begun.proposed)
  }
}
