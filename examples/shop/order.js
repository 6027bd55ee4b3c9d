// Places an order: node order.js <customer> <cents>

import { close, inTransaction, mail } from './shared.js'

const [to, cents] = process.argv.slice(2)

const placed = await inTransaction(async (transaction) => {
  const insert = 'INSERT INTO orders (customer, cents) VALUES ($1, $2) RETURNING id'
  const [{ id }] = (await transaction.query(insert, [to, cents])).rows
  // The jobs exist only if the transaction commits.
  await mail.add({ to, subject: `receipt for order ${id}` }, { transaction })
  const review = { to, subject: `review of order ${id}` }
  await mail.add(review, { id: `review-${id}`, delay: '14d', transaction })
  return id
})
console.log(`placed order ${placed}`)
await close()
