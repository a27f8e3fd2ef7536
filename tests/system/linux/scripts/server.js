// Node: compiled code, HTTP, files, a worker thread and a child process.
const assert = require("assert"), fs = require("fs/promises"), http = require("http"), {once} = require("events");
const {execFileSync} = require("child_process"), {Worker} = require("worker_threads");

async function main() {
    let sum = 0;
    for (let i = 0; i < 3e6; i++) sum += i % 7;
    assert.equal(sum, 8999994);
    await fs.writeFile("/tmp/page", "served");
    const server = http.createServer(async (request, response) => response.end(await fs.readFile("/tmp/page")));
    await once(server.listen(0, "127.0.0.1"), "listening");
    for (let i = 0; i < 5; i++) {
        const [response] = await once(http.get({host: "127.0.0.1", port: server.address().port, agent: false}), "response");
        assert.equal(String(await once(response, "data")), "served");
    }
    server.close();
    const worker = new Worker("require('worker_threads').parentPort.postMessage(6 * 7)", {eval: true});
    assert.deepEqual(await once(worker, "message"), [42]);
    assert.equal(Number(execFileSync("nproc")), require("os").cpus().length);
    console.log("all done");
}
main();
