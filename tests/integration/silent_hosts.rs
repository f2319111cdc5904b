//! Control plane nodes that accept a connection and never answer.

use std::cell::RefCell;
use std::net::TcpListener;

use crate::support::test::Test;

#[test]
fn others_are_tried_while_the_first_is_awaited() {
    let listeners = [(); 3].map(|()| TcpListener::bind("127.0.0.1:0").expect("a port"));
    let hosts = listeners.iter().zip(1..).map(|(listener, number)| {
        listener.set_nonblocking(true).expect("a listener");
        let port = listener.local_addr().expect("an address").port();
        format!("cp{number} ansible_host=127.0.0.1 ansible_port={port} ansible_timeout=3600\n")
    });
    let inventory = format!("[kube_control_plane]\n{}[kube_node]\n", hosts.collect::<String>());
    let connections = RefCell::new(Vec::new());

    let mut run =
        Test::new().file("hosts", inventory).args("upgrade --to 1.33.4 --yes -i hosts").start();
    for listener in &listeners {
        let accept = || listener.accept().map(|accepted| connections.borrow_mut().push(accepted));
        run.wait_until("a connection to each host", || accept().is_ok());
    }

    assert_eq!(run.status(), None, "the first host is still awaited");
    run.kill();
}
