/* SPDX-License-Identifier: Apache-2.0 */
//! The calls and casts of bench/link.c between two nodes of ractor_cluster.
//!
//!     bench-ractor PORT serve
//!     bench-ractor PORT rpc SIZE SECONDS CALLERS
//!     bench-ractor PORT cast SIZE SECONDS

use ractor::{call, pg, Actor, ActorProcessingErr, ActorRef, RpcReplyPort};
use ractor_cluster::{client_connect, NodeServer, RactorClusterMessage};
use std::time::{Duration, Instant};

#[derive(RactorClusterMessage)]
enum Msg {
    Data(Vec<u8>),
    #[rpc]
    Echo(Vec<u8>, RpcReplyPort<Vec<u8>>),
    #[rpc]
    Count(RpcReplyPort<u64>),
}

struct Server;

impl Actor for Server {
    type Msg = Msg;
    type State = u64;
    type Arguments = ();

    async fn pre_start(&self, me: ActorRef<Msg>, _: ()) -> Result<u64, ActorProcessingErr> {
        pg::join("servers".into(), vec![me.get_cell()]);
        Ok(0)
    }

    async fn handle(&self, _: ActorRef<Msg>, msg: Msg, count: &mut u64) -> Result<(), ActorProcessingErr> {
        match msg {
            Msg::Data(_) => *count += 1,
            Msg::Echo(bytes, reply) => reply.send(bytes)?,
            Msg::Count(reply) => reply.send(*count)?,
        }
        Ok(())
    }
}

async fn caller(to: ActorRef<Msg>, size: usize, end: Instant) -> Vec<Duration> {
    let mut samples = Vec::new();
    while Instant::now() < end {
        let sent = Instant::now();
        assert_eq!(call!(to, Msg::Echo, vec![0; size]).unwrap().len(), size);
        samples.push(sent.elapsed());
    }
    samples
}

async fn rpc(to: ActorRef<Msg>, size: usize, seconds: f64, callers: usize) {
    let end = Instant::now() + Duration::from_secs_f64(seconds);
    let tasks: Vec<_> = (0..callers).map(|_| tokio::spawn(caller(to.clone(), size, end))).collect();
    let mut samples = Vec::new();
    for task in tasks {
        samples.extend(task.await.unwrap());
    }
    samples.sort();
    let median = samples[samples.len() / 2];
    println!("p50_us={:.2} calls_s={:.0}", median.as_secs_f64() * 1e6, samples.len() as f64 / seconds);
}

async fn cast(to: ActorRef<Msg>, size: usize, seconds: f64) {
    let burst = (8 << 20) / (size as u64 + 256); // as burst_of() in measure.h
    let (began, mut sent) = (Instant::now(), 0);
    while began.elapsed().as_secs_f64() < seconds {
        for _ in 0..burst {
            to.cast(Msg::Data(vec![0; size])).unwrap();
        }
        sent += burst;
        assert_eq!(call!(to, Msg::Count).unwrap(), sent);
    }
    println!("msgs_s={:.0}", sent as f64 / began.elapsed().as_secs_f64());
}

#[tokio::main(flavor = "current_thread")]
async fn main() -> Result<(), Box<dyn std::error::Error>> {
    let args: Vec<String> = std::env::args().collect();
    let port = if args[2] == "serve" { args[1].parse()? } else { 0 };
    let node = NodeServer::new(port, "bench".into(), args[2].clone(), "localhost".into(), None, None);
    let (node, task) = Actor::spawn(None, node, ()).await?;
    if port != 0 {
        Actor::spawn(None, Server, ()).await?;
        eprintln!("ready");
        return Ok(task.await?);
    }
    client_connect(&node, format!("127.0.0.1:{}", args[1])).await?;
    let to = loop {
        match pg::get_members(&"servers".to_string()).pop() {
            Some(cell) => break cell.into(),
            None => tokio::time::sleep(Duration::from_millis(1)).await,
        }
    };
    match args.get(5) {
        Some(callers) => rpc(to, args[3].parse()?, args[4].parse()?, callers.parse()?).await,
        None => cast(to, args[3].parse()?, args[4].parse()?).await,
    }
    Ok(())
}
