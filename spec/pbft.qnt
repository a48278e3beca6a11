/// Four members agree on a log although one of them, the liar, is faulty. The invariants are in `src/pbft/SPEC.md`, from B1
/// on.
///
/// Sent messages stay available for ever, and each may reach any member at any time, or never. The liar can send anything
/// that it can sign, and something else to each member. It can't sign for others, so it shows a checkpoint or a prepared
/// batch only if enough members have signed it.
module pbft {
  import member.* from "./member"

  type Decision = { number: int, choice: Choice }
  type Step = Hear(Message) | Learn(Decision) | Leave | Restart

  type Group = {
    liar: Id,
    // The correct members.
    members: Id -> Member,
    // What these have sent.
    messages: Set[Message],
    // Decisions for which a quorum has sent commits, even if no member knows.
    decisions: Set[Decision],
    // The last steps in order. For the replay.
    steps: List[{ id: Id, step: Step, after: Member, said: Set[Message] }],
  }

  // ── one step ──

  /// How many members may have signed this. The liar signs anything.
  pure def signersOf(g: Group, view: int, word: Word): int =
    1 + g.members.keys().filter(id => { from: id, view: view, word: word }.in(g.messages)).size()

  pure def become(g: Group, id: Id, step: Step, taken: Member): Group = {
    // If the window has moved, the member accepts more of what its view started with.
    val hasMoved = taken.isActive and taken.stable > g.members.get(id).stable
    val m = (if (hasMoved) taken.enter(taken.view, taken.plan) else taken).propose()
    val after = { ...m, saying: Set() }
    val heard = { ...g, messages: g.messages.union(m.saying) }
    val decisions = m.saying.fold(g.decisions, (known, message) => match message.word {
      | Commit(vote) =>
        if (heard.signersOf(message.view, message.word) < quorum) known
        else known.union(Set({ number: vote.number, choice: { view: message.view, batch: vote.batch } }))
      | _ => known
    })
    {
      ...heard, members: g.members.set(id, after), decisions: decisions,
      steps: g.steps.append({ id: id, step: step, after: after, said: m.saying }),
    }
  }

  /// Delivers a message, if its sender has sent it. The liar may send anything.
  pure def tell(g: Group, id: Id, message: Message): Group =
    if (message.from == id or not(message.from == g.liar or message.in(g.messages))) g
    else g.become(id, Hear(message), g.members.get(id).hear(message))

  /// A member that waits for a view moves on to the next once a quorum has asked for that view and its primary has not
  /// started it.
  pure def mayLeave(m: Member): bool =
    m.isActive or m.changes.keys().filter(id => m.changes.get(id).view >= m.view).size() >= quorum

  pure def giveUp(g: Group, id: Id): Group = {
    val m = g.members.get(id)
    if (mayLeave(m)) g.become(id, Leave, m.leave(m.view + 1)) else g
  }

  // ── what the liar can say ──

  /// The checkpoints signed by a quorum, and the initial state.
  pure def statesOf(g: Group): Set[State] = g.messages.fold(Set([]), (states, message) => match message.word {
    | Checkpoint(state) => if (g.signersOf(0, message.word) < quorum) states else states.union(Set(state))
    | _ => states
  })

  /// The batches that a quorum accepted before that view: the primary, which sends no prepare, and others.
  pure def proofsOf(g: Group, view: int): Set[int -> Choice] =
    g.messages.fold(Set(Map()), (proofs, message) => match message.word {
      | Prepare(vote) => {
        val others = g.signersOf(message.view, message.word) - (if (primaryOf(message.view) == g.liar) 1 else 0)
        if (message.view >= view or others < quorum - 1) proofs
        else proofs.union(Set(Map(vote.number -> { view: message.view, batch: vote.batch })))
      }
      | _ => proofs
    })

  /// All view changes that the liar can send: any stable checkpoint, with at most one prepared batch after it.
  pure def liesFor(g: Group, view: int): Set[Message] =
    tuples(g.statesOf(), g.proofsOf(view)).filter(((state, proof)) =>
      proof.keys().forall(number => number > state.length() and number <= state.length() + window)
    ).map(((state, proof)) =>
      { from: g.liar, view: view, word: ViewChange({ view: view, stable: state, prepared: proof }) })

  /// Other members may later receive what the liar has sent to one.
  pure def lie(g: Group, message: Message): Group = { ...g, messages: g.messages.union(Set(message)) }

  /// The liar starts a view as its primary, if a quorum asked for it: with the right plan, or with empty batches.
  pure def lieAsPrimary(g: Group, view: int, asked: Set[Message], isRight: bool): Group = {
    val changes = asked.fold(nobody, (known, message) => match message.word {
      | ViewChange(change) => known.put(message.from, change)
      | _ => known
    })
    val plan = planOf(changes).batches
    val proposed = if (isRight) plan else plan.foldl([], (before, _) => before.append(nullBatch))
    if (changes.keys().size() < quorum) g
    else g.lie({ from: g.liar, view: view, word: NewView({ changes: changes, proposed: proposed }) })
  }

  // ── sequences of steps, as in a run where most messages arrive ──

  pure def asksFor(message: Message, view: int): bool =
    message.view == view and match message.word { | ViewChange(_) => true | _ => false }
  pure def begins(message: Message, view: int): bool =
    message.view == view and match message.word { | NewView(_) => true | _ => false }

  pure def tellAll(g: Group, hearers: Set[Id], messages: Set[Message]): Group =
    hearers.fold(g, (heard, id) => messages.fold(heard, (after, message) => after.tell(id, message)))

  /// Delivers this message from every member that has sent it, and from the liar.
  pure def tellOfAll(g: Group, hearers: Set[Id], view: int, word: Word): Group =
    g.tellAll(hearers, ids.map(id => { from: id, view: view, word: word }))

  /// The batches that a member may accept for the open numbers. From the liar, one of two for the first number.
  pure def proposalsFor(g: Group, m: Member): Set[Proposal] = {
    val usual = (m.stable + 1).to(m.stable + window).map(number => {
      number: number, batch: if (m.hasAccepted(number)) m.accepted.get(number).batch else 10 * m.view + 1,
    })
    val primary = primaryOf(m.view)
    if (primary == g.liar) usual.union(Set({ number: m.stable + 1, batch: 10 * m.view + 2 }))
    else usual.filter(proposal =>
      m.hasAccepted(proposal.number) or { from: primary, view: m.view, word: PrePrepare(proposal) }.in(g.messages))
  }

  // ── actions ──

  var group: Group

  val now = { ...group, steps: [] }
  val honest = group.members.keys()

  action init = {
    nondet liar = ids.oneOf()
    val members = ids.exclude(Set(liar)).mapBy(newcomer)
    val empty = { liar: liar, members: members, messages: Set(), decisions: Set(), steps: [] }
    group' = members.keys().fold(empty, (g, id) => g.become(id, Restart, restart(members.get(id))))
  }

  /// A batch is agreed on as far as possible, while one member misses the pre-prepare, one the prepares and one the commits.
  action agrees = {
    nondet one = honest.oneOf()
    val m = group.members.get(one)
    nondet proposal = group.proposalsFor(m).oneOf()
    nondet missing = tuples(ids, ids, ids).oneOf()
    val accepting = honest.exclude(Set(missing._1))
    group' = now.tellAll(accepting, Set({ from: primaryOf(m.view), view: m.view, word: PrePrepare(proposal) }))
      .tellOfAll(accepting.exclude(Set(missing._2)), m.view, Prepare(proposal))
      .tellOfAll(honest.exclude(Set(missing._3)), m.view, Commit(proposal))
  }

  /// Some members hear the checkpoint that one of them has reached.
  action settles = {
    nondet one = honest.filter(id => group.members.get(id).log != []).oneOf()
    nondet hearers = honest.powerset().oneOf()
    group' = now.tellOfAll(hearers, 0, Checkpoint(group.members.get(one).log))
  }

  /// All but one ask for the next view, and all but one hear that it starts.
  action changesView = {
    nondet one = honest.oneOf()
    val m = group.members.get(one)
    val view = if (m.isActive) m.view + 1 else m.view
    nondet missing = tuples(ids, ids).oneOf()
    nondet shown = group.liesFor(view).oneOf()
    nondet isRight = Set(true, false).oneOf()
    val left = honest.exclude(Set(missing._1))
      .fold(now.lie(shown), (g, id) => if (g.members.get(id).view < view) g.giveUp(id) else g)
    val asked = left.messages.filter(message => message.asksFor(view) and message.from != missing._1)
    val begun = if (primaryOf(view) == group.liar) left.lieAsPrimary(view, asked, isRight)
      else left.tellAll(Set(primaryOf(view)), asked)
    group' = begun.tellAll(honest.exclude(Set(missing._2)), begun.messages.filter(message => message.begins(view)))
  }

  action learns = {
    nondet id = honest.oneOf()
    val m = group.members.get(id)
    nondet decision = group.decisions.filter(d => d.number == m.log.length() + 1 and m.isInWindow(d.number)).oneOf()
    group' = now.become(id, Learn(decision), m.learn(decision.number, decision.choice))
  }
  action reboots = {
    nondet some = honest.powerset().oneOf()
    group' = some.fold(now, (g, id) => g.become(id, Restart, restart(g.members.get(id))))
  }
  action hears = {
    nondet id = honest.oneOf()
    nondet message = group.messages.oneOf()
    group' = now.tell(id, message)
  }
  action leaves = {
    nondet id = honest.oneOf()
    group' = now.giveUp(id)
  }
  /// The liar votes for something that does not exist, or for its second batch.
  action lies = {
    nondet id = honest.oneOf()
    val m = group.members.get(id)
    val vote = { number: m.stable + 1, batch: 10 * m.view + 2 }
    nondet word = Set(Prepare(vote), Commit(vote), Checkpoint(m.log.append(nullBatch - 1))).oneOf()
    group' = now.tell(id, { from: group.liar, view: m.view, word: word })
  }

  action stride = any { agrees, agrees, changesView, any { settles, learns, reboots } }
  action step = any { stride, stride, stride, any { hears, leaves, lies } }

  // ── invariants ──

  /// B1. No two batches are decided for the same number, even if no member knows. Only decided batches are executed.
  invariant agreement = and {
    group.decisions.forall(a =>
      group.decisions.forall(b => a.number == b.number implies a.choice.batch == b.choice.batch)),
    honest.forall(id => {
      val log = group.members.get(id).log
      log.indices().forall(i =>
        group.decisions.exists(decision => decision.number == i + 1 and decision.choice.batch == log[i]))
    }),
  }

  /// B4. At most one batch is prepared for a number in a view.
  invariant oneBatchInView = honest.forall(a => honest.forall(b => {
    val one = group.members.get(a).prepared
    val other = group.members.get(b).prepared
    one.keys().intersect(other.keys()).forall(number =>
      one.get(number).view == other.get(number).view implies one.get(number) == other.get(number))
  }))

  /// B6. A new view includes everything that was decided before.
  invariant nothingOverlooked = honest.forall(id => {
    val m = group.members.get(id)
    not(m.isActive) or group.decisions.forall(decision => or {
      decision.choice.view >= m.view, decision.number <= m.plan.from,
      decision.number <= endOf(m.plan) and m.plan.batches[decision.number - m.plan.from - 1] == decision.choice.batch,
    })
  })

  // ── observations: the runs must reach these, otherwise the invariants prove little ──

  observation decidesTwo = group.decisions.size() > 1
  observation thirdView = honest.exists(id => group.members.get(id).view > 2 and group.members.get(id).isActive)
  /// A batch of an earlier view is decided in a later one.
  observation lateDecision = group.decisions.exists(decision => decision.choice.batch / 10 != decision.choice.view)
  observation movesOn = honest.exists(id => group.members.get(id).stable > 0)
}
