// `tsq cluster forget`

import path from 'node:path'

import { connectionProblems, natsAccessOf, natsConnectionOptions } from '@tsq/cluster/backup'
import { removeMember } from '@tsq/cluster/nats'
import { connectionOption, exists } from '@tsq/daemon'
import { argument, defineVerb, print, UsageError } from '@tsq/daemon/command'

import { printable } from '../common/output.ts'
import { confirm, isInteractive, safetyOptions } from '../common/safety.ts'
import { NATS_SYSTEM } from './configs.ts'

const { clusterName: _name, replicateDomain: _domain, ...natsOptions } = natsConnectionOptions

export const forget = defineVerb({
  options: {
    connectionFile: connectionOption({
      uses: [
        {
          addresses: ['replicate-to'],
          byDefault: ({ nats }) => nats,
          logins: ['replicate-tls-root-ca-file', 'replicate-tls-cert', 'replicate-tls-key'],
        },
      ],
    }),
    ...natsOptions,
    ...safetyOptions,
  },
  isDestructive: true,
  args: { server: argument('the name or peer ID of a NATS server, as "tsq status" gives it') },
  examples: [
    'nats-4',
    '--replicate-to=nats://10.0.0.11:4222 --replicate-user=system --replicate-password-file=system.txt nats-4',
  ],
  notes: [
    'NATS counts a server towards its majority until it is removed, even if it has been switched off for good. This command removes such a server, and NATS moves its replicas to the others. It refuses a server that runs, and any removal while fewer than three others run. For one of the three servers of a generated cluster, use `tsq cluster replace`.',
    "It needs a user of NATS's system account. The administrator's connection file of a generated cluster supplies one. [The recipe for NATS](../nats.md) has one too.",
  ],
  async run({ options, args: { server } }) {
    const given = { ...options, clusterName: '', replicateDomain: '' }
    const [problem] = connectionProblems(given)
    if (problem !== undefined) throw new UsageError(problem)
    if (options.replicateTo === '')
      throw new UsageError("give --replicate-to, or the administrator's --connection-file")
    const passwordFile = path.join(path.dirname(options.connectionFile), NATS_SYSTEM.passwordFile)
    const isGenerated =
      options.connectionFile !== '' && options.replicateUser === '' && exists(passwordFile)
    const login = isGenerated
      ? { ...given, replicateUser: NATS_SYSTEM.user, replicatePasswordFile: passwordFile }
      : given
    if (options.dryRun || (!options.yes && isInteractive())) {
      const left = printable((await removeMember(natsAccessOf(login), server, true)).join(', '))
      if (options.dryRun) return print(`dry run: NATS would keep the members ${left}`)
      await confirm(`NATS keeps the members ${left}. Remove ${printable(server)} for good?`)
    }
    const left = await removeMember(natsAccessOf(login), server, false)
    print(printable(`removed ${server}; NATS has the members ${left.join(', ')}`))
  },
})
