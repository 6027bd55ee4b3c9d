import type { PushPullRecord } from '../../wire/messages/bodies.ts'
import type { PushPull } from '../../wire/messages/stream-messages.ts'
import { encodePushPull } from '../../wire/messages/stream-messages.ts'
import type { Application } from '../application.ts'
import { membersIn } from '../members/member.ts'
import type { Members } from '../members/members.ts'
import type { Membership } from '../members/membership.ts'
import { findVersionConflict } from './compatibility.ts'
import { overlaps } from './recognition.ts'

/** Encodes and merges the member tables that a push/pull exchanges. */
export class Tables {
  readonly #members: Members
  readonly #membership: Membership
  readonly #application: Application

  constructor(members: Members, membership: Membership, application: Application) {
    this.#members = members
    this.#membership = membership
    this.#application = application
  }

  /**
   * @param addressees the receiver is one of these. They are added if missing, so that it finds
   *   itself in the table.
   */
  encode(join: boolean, addressees: readonly PushPullRecord[] = []): Buffer {
    const records = Array.from(this.#members.all(), (record) => record.toPushPull())
    for (const addressee of addressees) {
      const known = this.#members.get(addressee.name)
      if (known === undefined || !overlaps([known], membersIn([addressee]))) records.push(addressee)
    }
    return encodePushPull({ join, records, userState: this.#application.localState(join) })
  }

  /** Whether another node's table has this node. */
  listsSelf({ records }: PushPull): boolean {
    return overlaps([this.#membership.self], membersIn(records))
  }

  /** Merges another member's table, or returns the reason for rejecting all of it. */
  merge({ join, records, userState }: PushPull): string | undefined {
    const problem = findVersionConflict(records, this.#members.all())
    if (problem !== undefined) return problem
    if (join && !this.#application.acceptsMerge(membersIn(records))) {
      return 'the application rejected the merge'
    }
    this.#membership.merge(records)
    if (userState.length > 0) this.#application.mergeState(Buffer.from(userState), join)
    return undefined
  }
}
