//! Parts of the HTTP servers that tests start on loopback.

use std::io::{self, BufRead, BufReader, Read, Write};
use std::net::{TcpListener, TcpStream};

/// A kubeconfig for a port of this machine, without certificates.
pub(crate) fn kubeconfig(port: u16) -> String {
    format!(
        "{{apiVersion: v1, kind: Config, current-context: busy,\n\
         clusters: [{{name: busy, cluster: {{server: \"http://127.0.0.1:{port}\"}}}}],\n\
         users: [{{name: busy, user: {{}}}}],\n\
         contexts: [{{name: busy, context: {{cluster: busy, user: busy}}}}]}}\n"
    )
}

/// Reads the header lines and the body of a request.
pub(crate) fn read(client: &TcpStream) -> io::Result<(Vec<String>, Vec<u8>)> {
    let mut reader = BufReader::new(client);
    let mut head = Vec::new();
    loop {
        let mut line = String::new();
        if reader.read_line(&mut line)? == 0 {
            return Err(io::ErrorKind::UnexpectedEof.into());
        }
        match line.trim_end() {
            "" => break,
            text => head.push(text.to_owned()),
        }
    }
    let length = head
        .iter()
        .find_map(|line| line.to_lowercase().strip_prefix("content-length:")?.trim().parse().ok());
    let mut body = vec![0; length.unwrap_or(0)];
    reader.read_exact(&mut body)?;
    Ok((head, body))
}

/// Serves a text until the test ends, and returns its URL. Other paths are not found.
pub(crate) fn serve_text(text: &'static str) -> String {
    let listener = TcpListener::bind("127.0.0.1:0").expect("a port");
    let url = format!("http://{}/file", listener.local_addr().expect("an address"));
    std::thread::spawn(move || {
        for mut client in listener.incoming().flatten() {
            let is_found = read(&client).is_ok_and(|(head, _)| head[0].contains(" /file "));
            let status = if is_found { "200 OK" } else { "404 Not Found" };
            let _ = write!(client, "HTTP/1.0 {status}\r\n\r\n{text}");
        }
    });
    url
}
