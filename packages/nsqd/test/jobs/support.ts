import type { TestContext } from 'node:test'

import { Admin } from '@tsq/admin/api'

import type { Nsqd, NsqdOptions } from '../../src/index.ts'
import { runNsqd } from '../support/nsqd.ts'

export function adminOf(t: TestContext, nodes: readonly Nsqd[], authSecret = ''): Admin {
  const admin = new Admin({ nsqd: nodes.map(({ httpAddress }) => httpAddress), authSecret })
  t.after(() => admin.close())
  return admin
}

export async function withAdmin(t: TestContext, options: Partial<NsqdOptions> = {}) {
  const nsqd = await runNsqd(t, options)
  return { nsqd, admin: adminOf(t, [nsqd]) }
}
