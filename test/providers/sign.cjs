// Signs webhooks with the providers' own SDKs, which contact nobody for that.
// Reads a JSON array [provider, secret, message, time] from each line, and prints its signature.

const Stripe = require("stripe");
const Adyen = require("@adyen/api-library/lib/src/utils/hmacValidator").default;

require("node:readline").createInterface({ input: process.stdin }).on("line", (line) => {
  const [provider, secret, message, timestamp] = JSON.parse(line);

  console.log(provider === "stripe"
    ? Stripe.webhooks.generateTestHeaderString({ payload: message, secret, timestamp })
    : new Adyen().calculateHmac(message, secret));
});
