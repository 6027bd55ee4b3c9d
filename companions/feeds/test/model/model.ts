// The reference model of feeds. It applies every command immediately and in order, on plain sets.

import type { Command } from '../../src/commands/command.ts'

type Fields = Record<string, unknown>

export class Model {
  /** The activities that each feed holds as its own. */
  readonly #posted = new Map<string, Set<string>>()
  /** From `target id` to the feed that sent it. */
  readonly #sent = new Map<string, string>()
  /** `source target`. */
  readonly #follows = new Set<string>()
  /** `feed id origin`. */
  readonly #timelines = new Set<string>()
  /** `feed id`. */
  readonly #hidden = new Set<string>()
  readonly #contents = new Map<string, Fields>()
  readonly #foreignIds = new Map<string, string>()

  postedIn(feed: string): Set<string> {
    const found = this.#posted.get(feed) ?? new Set()
    this.#posted.set(feed, found)
    return found
  }

  isAnywhere(id: string): boolean {
    const isSent = [...this.#sent.keys()].some((key) => key.endsWith(` ${id}`))
    return isSent || [...this.#posted.values()].some((ids) => ids.has(id))
  }

  do(command: Command): void {
    switch (command.op) {
      case 'add': {
        const { activity, feed, to } = command
        const { id } = activity
        this.#contents.set(id, structuredClone(activity))
        this.#foreignIds.set(id, activity.foreign_id ?? '')
        if (feed === undefined) {
          for (const one of to) this.#sent.set(`${one} ${id}`, '')
          return
        }
        this.#post(feed, id)
        for (const one of to) this.#send(feed, one, id)
        return
      }
      case 'remove': {
        if ('hide' in command) this.#hidden.add(`${command.feed} ${command.id}`)
        if ('id' in command) return this.#remove(command.feed, command.id)
        for (const [id, foreignId] of this.#foreignIds) {
          if (foreignId === command.foreignId) this.#remove(command.feed, id)
        }
        return
      }
      case 'replace':
        this.#contents.set(command.activity.id, structuredClone(command.activity))
        return
      case 'change': {
        const fields = this.#contents.get(command.id)!
        for (const [name, value] of Object.entries(command.set)) fields[name] = value
        for (const name of command.unset) delete fields[name]
        return
      }
      case 'send': {
        const { feed, id, to, notTo } = command
        if (this.postedIn(feed).has(id)) for (const one of to) this.#send(feed, one, id)
        for (const one of notTo) this.#remove(one, id)
        return
      }
      case 'follow': {
        const { source, target, copy } = command
        this.#follows.add(`${source} ${target}`)
        const copied = copy === 0 ? [] : [...this.postedIn(target)].toSorted().slice(-copy)
        for (const id of copied) this.#timelines.add(`${source} ${id} ${target}`)
        return
      }
      case 'unfollow': {
        const { source, target, keep } = command
        this.#follows.delete(`${source} ${target}`)
        if (keep) return
        for (const entry of this.#timelines) {
          if (entry.startsWith(`${source} `) && entry.endsWith(` ${target}`)) {
            this.#timelines.delete(entry)
          }
        }
        return
      }
      case 'visit':
        return
      case 'mark':
      case 'erase':
      case 'put':
        throw new Error(`${command.op} is not part of the model`)
    }
  }

  #post(feed: string, id: string): void {
    this.postedIn(feed).add(id)
    for (const edge of this.#follows) {
      const [source, target] = edge.split(' ')
      if (target === feed) this.#timelines.add(`${source} ${id} ${feed}`)
    }
  }

  /** A target holds the activity as its own. */
  #send(owner: string, target: string, id: string): void {
    this.#sent.set(`${target} ${id}`, owner)
    this.#post(target, id)
  }

  #remove(feed: string, id: string): void {
    this.#sent.delete(`${feed} ${id}`)
    if (!this.postedIn(feed).delete(id)) return
    for (const [key, origin] of this.#sent) {
      if (origin === feed && key.endsWith(` ${id}`)) this.#remove(key.split(' ')[0]!, id)
    }
    for (const entry of this.#timelines) {
      if (entry.endsWith(` ${id} ${feed}`)) this.#timelines.delete(entry)
    }
  }

  /** The activities of a feed, newest first. */
  read(feed: string): Fields[] {
    const timeline = [...this.#timelines].map((entry) => entry.split(' '))
    const followed = timeline
      .filter(([source, id]) => source === feed && !this.#hidden.has(`${feed} ${id}`))
      .map(([, id]) => id!)
    const sent = [...this.#sent.keys()].map((key) => key.split(' '))
    const addressed = sent.filter(([one]) => one === feed).map(([, id]) => id!)
    const ids = new Set([...this.postedIn(feed), ...followed, ...addressed])
    return [...ids]
      .toSorted()
      .toReversed()
      .map((id) => this.#contents.get(id)!)
  }
}
