// `helm upgrade` from the previous release's chart and image, and `helm rollback` of a change to this chart's values.

import assert from 'node:assert/strict'
import { execFileSync } from 'node:child_process'
import { readFileSync } from 'node:fs'
import { after } from 'node:test'

import { TempFolder } from '@tsq/testing'

import { repositoryFolder } from '../../folders.ts'
import { tsqImage } from '../images.ts'
import { chartArguments, type Release, withRelease } from './release.ts'

const PREVIOUS =
  process.env['TSQ_PREVIOUS_RELEASE'] ??
  readFileSync(`${repositoryFolder}/.ci/previous-release`, 'utf8').trim()
/** Restarts the NATS servers along with nsqd, as a new version label does. */
const RESTART_NATS = '--set=nats.maxFileStore=15GB'

const previous = new TempFolder('previous')
after(() => previous[Symbol.dispose]())

const test = withRelease(async () => {
  const git = (...args: readonly string[]): unknown =>
    execFileSync('git', args, { cwd: previous.path })
  git('init', '--quiet')
  git(`--git-dir=${repositoryFolder}/.git`, 'archive', '--output=.git/sources.tar', PREVIOUS)
  execFileSync('tar', ['-xf', '.git/sources.tar'], { cwd: previous.path })
  return {
    chart: previous.at('deploy/helm/tsq'),
    image: await tsqImage(previous.path),
    otherImages: [await tsqImage()],
    isReplicated: true,
  }
})

async function upgrade(release: Release, options = ''): Promise<void> {
  const chart = chartArguments({ image: await tsqImage(), isReplicated: true })
  await release.run(`helm upgrade tsq ${chart} ${options}`)
}

function pods(release: Release, component: string, field: string): Promise<string> {
  return release.run(
    `kubectl get pods -l app.kubernetes.io/component=${component} -o 'jsonpath={.items[*].${field}}'`,
  )
}

test('upgrade from the previous release', async (t, release) => {
  const images = (): Promise<string> => pods(release, 'nsqd', 'spec.containers[0].image')
  await release.underLoad(t, 'planned', () => upgrade(release, `${RESTART_NATS} --wait`))
  assert.deepEqual((await images()).split(' '), Array(3).fill((await tsqImage()).name))
})

test('a rollback undoes an upgrade whose NATS server does not start', (t, release) =>
  release.underLoad(t, 'planned', async () => {
    await upgrade(release, '--wait')
    await upgrade(release, '--set=nats.image=localhost/missing:1')
    await release.cluster.untilSucceeds(
      'kubectl get pod tsq-nats-2 | grep -E "ErrImagePull|ImagePullBackOff"',
    )
    await release.run('helm rollback tsq --wait')
  }))

test('an upgrade and a rollback restart no NATS server while another is down', (t, release) =>
  release.underLoad(t, 'fault', async () => {
    const whileDown = async (hook: string, change: () => Promise<unknown>): Promise<void> => {
      await release.untilHealthy()
      const uids = (): Promise<string> => pods(release, 'nats', 'metadata.uid')
      const before = await uids()
      await release.task('kill --signal=STOP', 'tsq-nats-0')
      const recover = async (): Promise<void> => {
        await release.cluster.untilSucceeds(`kubectl logs ${hook} | grep tsq-nats-0`)
        assert.equal(await uids(), before)
        await release.task('kill --signal=CONT', 'tsq-nats-0')
      }
      await Promise.all([change(), recover()])
      await release.untilHealthy()
      assert.deepEqual(
        (await uids()).split(' ').filter((uid) => before.includes(uid)),
        [],
      )
    }
    await upgrade(release, '--wait')
    await whileDown('tsq-wait-for-nats', () => upgrade(release, RESTART_NATS))
    await whileDown('tsq-wait-for-nats-rollback', () => release.run('helm rollback tsq'))
  }))
