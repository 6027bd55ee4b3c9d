import { describe, test } from 'node:test'

import { Random } from '@tsq/testing'

import { check, cut, cutsOf, flip } from './damages.ts'
import { LARGE_SEGMENTS, Scene } from './scene.ts'

const FLIPS = 20
const CUTS = 20

describe('a damaged file loses only the damaged data, and the loss is logged', () => {
  const scene = new Scene(LARGE_SEGMENTS)
  for (const file of scene.names) {
    test(file, () => {
      const random = new Random(1)
      for (let i = 0; i < FLIPS; i++) check(scene, flip(scene, file, random))
      const most = cutsOf(scene, file)
      for (let i = 0; i < CUTS; i++) check(scene, cut(scene, file, random.between(1, most)))
    })
  }
})
