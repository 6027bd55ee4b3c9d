import type { Role, SessionResponse } from '../../../src/api.ts'

const RANK: Readonly<Record<Role, number>> = { viewer: 0, operator: 1, admin: 2 }

/** Whether the user has at least this role. */
export function maySee(session: SessionResponse, role: Role): boolean {
  return session.role !== undefined && RANK[session.role] >= RANK[role]
}

/** Whether the user may make changes that need this role. Always false in read-only mode. */
export function may(session: SessionResponse, role: Role): boolean {
  return !session.read_only && maySee(session, role)
}
