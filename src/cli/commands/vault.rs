//! `kup-play vault`: the commands of ansible-vault.

use std::io::{IsTerminal, Read, Write};
use std::path::{Path, PathBuf};

use clap::{ArgAction, Args, Parser, Subcommand};

use crate::cli::error::{CommandError, CommandResult};
use crate::cli::options::passwords::ask;
use crate::cli::options::vault_options::{VaultOptions, load};
use crate::encoding;
use crate::engine::LoadError;
use crate::secret::Secret;
use crate::settings::Config;
use crate::vault::{Asked, Envelope, Sources, Vault, is_vault};

/// Encrypts and decrypts files and strings like ansible-vault.
#[derive(Debug, Parser)]
#[command(name = "kup-play vault", version)]
pub(super) struct Options {
    #[command(subcommand)]
    command: Command,

    /// Show the path of the configuration file
    #[arg(short, long, action = ArgAction::Count, global = true)]
    verbose: u8,
}

#[derive(Debug, Subcommand)]
enum Command {
    /// Encrypt files in place, or stdin to stdout
    Encrypt(EncryptOptions),
    /// Decrypt files in place, or stdin to stdout
    Decrypt(DecryptOptions),
    /// Print the decrypted contents of files
    View(ViewOptions),
    /// Edit an encrypted file
    Edit(EditOptions),
    /// Create an encrypted file in an editor
    Create(EditOptions),
    /// Re-encrypt files with a new password
    Rekey(RekeyOptions),
    /// Encrypt a string for use in a YAML file
    #[command(visible_alias = "encrypt_string")]
    EncryptString(EncryptStringOptions),
}

#[derive(Debug, Args)]
struct EncryptOptions {
    #[command(flatten)]
    vault: VaultOptions,
    /// Vault ID to encrypt with; required if there are several
    #[arg(long, value_name = "ID")]
    encrypt_vault_id: Option<String>,
    /// Output file; '-' writes to stdout
    #[arg(long, value_name = "FILE")]
    output: Option<PathBuf>,
    /// Files to read [default: stdin]
    files: Vec<PathBuf>,
}

#[derive(Debug, Args)]
struct DecryptOptions {
    #[command(flatten)]
    vault: VaultOptions,
    /// Output file; '-' writes to stdout
    #[arg(long, value_name = "FILE")]
    output: Option<PathBuf>,
    /// Files to read [default: stdin]
    files: Vec<PathBuf>,
}

#[derive(Debug, Args)]
struct ViewOptions {
    #[command(flatten)]
    vault: VaultOptions,
    /// Paths of the files
    #[arg(required = true)]
    files: Vec<PathBuf>,
}

#[derive(Debug, Args)]
struct EditOptions {
    #[command(flatten)]
    vault: VaultOptions,
    /// Vault ID to encrypt with; required if there are several
    #[arg(long, value_name = "ID")]
    encrypt_vault_id: Option<String>,
    /// Paths of the files
    #[arg(required = true)]
    files: Vec<PathBuf>,
}

#[derive(Debug, Args)]
struct RekeyOptions {
    #[command(flatten)]
    vault: VaultOptions,
    /// Vault ID to encrypt with; required if there are several
    #[arg(long, value_name = "ID")]
    encrypt_vault_id: Option<String>,
    /// Vault ID of the new password
    #[arg(long, value_name = "ID")]
    new_vault_id: Option<String>,
    /// Read the new password from this file, or from the output of this program
    #[arg(long, value_name = "FILE", conflicts_with = "new_vault_id")]
    new_vault_password_file: Option<PathBuf>,
    /// Paths of the files
    #[arg(required = true)]
    files: Vec<PathBuf>,
}

#[derive(Debug, Args)]
struct EncryptStringOptions {
    #[command(flatten)]
    vault: VaultOptions,
    /// Vault ID to encrypt with; required if there are several
    #[arg(long, value_name = "ID")]
    encrypt_vault_id: Option<String>,
    /// Output file; '-' writes to stdout
    #[arg(long, value_name = "FILE")]
    output: Option<PathBuf>,
    /// Name of the variable; may be repeated, once per string
    #[arg(short, long, value_name = "NAME")]
    name: Vec<String>,
    /// Name of the variable for the string from stdin
    #[arg(long, value_name = "NAME")]
    stdin_name: Option<String>,
    /// Ask for the string on the terminal
    #[arg(short, long)]
    prompt: bool,
    /// Strings to encrypt; '-' reads stdin
    strings: Vec<String>,
}

pub(super) fn run(options: Options) -> CommandResult {
    let config = Config::load().map_err(LoadError::from_settings)?;
    if options.verbose > 0 {
        config.tell_file();
    }
    match &options.command {
        Command::Encrypt(options) => encrypt(options, &config),
        Command::Decrypt(options) => decrypt(options, &config),
        Command::View(options) => view(options, &config),
        Command::Edit(options) => edit(options, &config),
        Command::Create(options) => create(options, &config),
        Command::Rekey(options) => rekey(options, &config),
        Command::EncryptString(options) => encrypt_strings(options, &config),
    }
}

/// Loads the passwords for decryption; asks for one if no source is given.
fn load_vault(options: &VaultOptions, config: &Config) -> CommandResult<Vault> {
    Ok(load(&or_prompt(options.sources(config)), Asked::Known)?)
}

fn or_prompt(sources: Sources) -> Sources {
    Sources { ask: sources.ask || sources.is_empty(), ..sources }
}

/// Returns the vault ID and password to encrypt with.
fn encryption_key(
    config: &Config,
    sources: Sources,
    id: Option<&str>,
) -> CommandResult<(String, Secret)> {
    let vault = load(&or_prompt(sources), Asked::New)?;
    let ids: Vec<&str> = vault.ids().collect();
    let id = id.map(str::to_owned).or_else(|| config.text("DEFAULT_VAULT_ENCRYPT_IDENTITY"));
    if ids.len() > 1 && id.is_none() {
        let text = format!(
            "The vault-ids {} are available to encrypt. Specify the vault-id to encrypt with \
             --encrypt-vault-id",
            ids.join(",")
        );
        return Err(CommandError::from_options(text));
    }
    let (id, password) = vault.password(id.as_deref()).ok_or_else(|| {
        let id = id.as_deref().unwrap_or_default();
        let known = ids.iter().map(|id| format!("'{id}'")).collect::<Vec<_>>().join(", ");
        CommandError::new(format!(
            "Did not find a match for --encrypt-vault-id={id} in the known vault-ids [{known}]"
        ))
    })?;
    Ok((id.to_owned(), password.clone()))
}

/// Encrypts with a random salt, or with the configured one.
fn encrypt_bytes(config: &Config, text: &[u8], password: &Secret, id: Option<&str>) -> Envelope {
    let salt = config.text("VAULT_ENCRYPT_SALT");
    Envelope::seal(text, password, id, salt.as_deref().map(str::as_bytes))
}

fn encrypt(options: &EncryptOptions, config: &Config) -> CommandResult {
    let (id, password) =
        encryption_key(config, options.vault.sources(config), options.encrypt_vault_id.as_deref())?;
    for path in or_stdin(&options.files) {
        let text = read(&path)?;
        if is_vault(&text) {
            return Err("input is already encrypted".to_owned().into());
        }
        let envelope = encrypt_bytes(config, &text, &password, Some(&id));
        write(options.output.as_ref().unwrap_or(&path), envelope.to_string().as_bytes())?;
    }
    print_status("Encryption successful");
    Ok(())
}

fn decrypt(options: &DecryptOptions, config: &Config) -> CommandResult {
    let vault = load_vault(&options.vault, config)?;
    for path in or_stdin(&options.files) {
        let bytes = decrypt_file(&vault, &path)?.0;
        write(options.output.as_ref().unwrap_or(&path), &bytes)?;
    }
    print_status("Decryption successful");
    Ok(())
}

fn view(options: &ViewOptions, config: &Config) -> CommandResult {
    let vault = load_vault(&options.vault, config)?;
    for path in &options.files {
        let bytes = decrypt_file(&vault, path)?.0;
        write(Path::new("-"), &bytes)?;
    }
    Ok(())
}

fn edit(options: &EditOptions, config: &Config) -> CommandResult {
    let vault = load_vault(&options.vault, config)?;
    for path in &options.files {
        let (before, id, password) = decrypt_file(&vault, path)?;
        let after = edit_content(&before, config)?;
        if after != before {
            let envelope = encrypt_bytes(config, &after, &password, id.as_deref());
            write(path, envelope.to_string().as_bytes())?;
        }
    }
    Ok(())
}

fn create(options: &EditOptions, config: &Config) -> CommandResult {
    let [path] = options.files.as_slice() else {
        let text = "ansible-vault create can take only one filename argument".to_owned();
        return Err(CommandError::from_options(text));
    };
    if path.exists() {
        return Err(format!("{} exists, please use 'edit' instead", path.display()).into());
    }
    let (id, password) =
        encryption_key(config, options.vault.sources(config), options.encrypt_vault_id.as_deref())?;
    let envelope = encrypt_bytes(config, &edit_content(b"", config)?, &password, Some(&id));
    write(path, envelope.to_string().as_bytes())
}

fn rekey(options: &RekeyOptions, config: &Config) -> CommandResult {
    let vault = load_vault(&options.vault, config)?;
    let sources = Sources {
        ids: options.new_vault_id.iter().cloned().collect(),
        files: options.new_vault_password_file.iter().cloned().collect(),
        ..Sources::default()
    };
    let (id, password) = encryption_key(config, sources, options.encrypt_vault_id.as_deref())?;
    for path in &options.files {
        let bytes = decrypt_file(&vault, path)?.0;
        let envelope = encrypt_bytes(config, &bytes, &password, Some(&id));
        write(path, envelope.to_string().as_bytes())?;
    }
    eprintln!("Rekey successful");
    Ok(())
}

fn encrypt_strings(options: &EncryptStringOptions, config: &Config) -> CommandResult {
    let (id, password) =
        encryption_key(config, options.vault.sources(config), options.encrypt_vault_id.as_deref())?;
    let mut texts: Vec<(Option<String>, Secret)> = Vec::new();
    if options.prompt {
        texts.push((
            options.name.first().cloned(),
            ask("String to encrypt (hidden): ").map_err(|e| e.to_string())?,
        ));
    }
    let arguments = || options.strings.iter().filter(|text| *text != "-");
    let stdin = options.strings.iter().any(|text| text == "-") || options.stdin_name.is_some();
    if stdin || (arguments().next().is_none() && !options.prompt) {
        let text = String::from_utf8(read(Path::new("-"))?)
            .map_err(|_| "stdin is not UTF-8 text".to_owned())?;
        texts.push((options.stdin_name.clone(), Secret::new(text)));
    }
    let names = options.name.iter().cloned().map(Some).chain(std::iter::repeat(None));
    texts.extend(names.zip(arguments().map(Secret::new)).collect::<Vec<_>>());
    let mut out = String::new();
    for (name, text) in texts {
        if text.expose().is_empty() {
            let text = "The plaintext provided was empty, not encrypting".to_owned();
            return Err(CommandError::from_options(text));
        }
        let envelope = encrypt_bytes(config, text.expose().as_bytes(), &password, Some(&id));
        out.push_str(&name.map(|name| format!("{name}: ")).unwrap_or_default());
        out.push_str("!vault |\n");
        for line in envelope.to_string().lines() {
            out.push_str(&format!("          {line}\n"));
        }
    }
    write(options.output.as_deref().unwrap_or(Path::new("-")), out.as_bytes())?;
    print_status("Encryption successful");
    Ok(())
}

/// Decrypts a file; returns its content, the vault ID in its header and the matching password.
fn decrypt_file(vault: &Vault, path: &Path) -> CommandResult<(Vec<u8>, Option<String>, Secret)> {
    let content = read(path)?;
    if !is_vault(&content) {
        return Err(format!("input is not vault encrypted data for {}", path.display()).into());
    }
    let text = encoding::decode(content)
        .map_err(|error| format!("cannot read {}: {error}", path.display()))?;
    let with_path = |error: crate::vault::Error| CommandError::new(error.with_path(path));
    let id = Envelope::parse(&text).map_err(with_path)?.id;
    let (bytes, _, password) = vault.decrypt_with(&text).map_err(with_path)?;
    Ok((bytes, id, password.clone()))
}

/// Lets the user edit the content in $EDITOR, by way of a private temporary file.
fn edit_content(text: &[u8], config: &Config) -> CommandResult<Vec<u8>> {
    let failed =
        |error: std::io::Error| CommandError::new(format!("cannot edit the content: {error}"));
    let directory = config.path("DEFAULT_LOCAL_TMP").unwrap_or_else(std::env::temp_dir);
    let mut file = tempfile::NamedTempFile::new_in(directory).map_err(failed)?;
    file.write_all(text).map_err(failed)?;
    let editor = std::env::var("ANSIBLE_EDITOR").or_else(|_| std::env::var("EDITOR"));
    let words = editor.ok().and_then(|text| shlex::split(&text)).unwrap_or_default();
    let (program, arguments) = match words.split_first() {
        Some((program, arguments)) => (program.as_str(), arguments),
        None => ("vi", [].as_slice()),
    };
    let status = std::process::Command::new(program)
        .args(arguments)
        .arg(file.path())
        .status()
        .map_err(|error| format!("Unable to execute the command '{program}': {error}"))?;
    if !status.success() {
        return Err(format!("the editor '{program}' ended with {status}").into());
    }
    std::fs::read(file.path()).map_err(failed)
}

fn or_stdin(files: &[PathBuf]) -> Vec<PathBuf> {
    if files.is_empty() { vec![PathBuf::from("-")] } else { files.to_vec() }
}

fn read(path: &Path) -> CommandResult<Vec<u8>> {
    let mut bytes = Vec::new();
    let done = if path == Path::new("-") {
        std::io::stdin().read_to_end(&mut bytes).map(|_| ())
    } else {
        std::fs::read(path).map(|content| bytes = content)
    };
    done.map_err(|error| format!("Unable to read source file ({}): {error}", path.display()))?;
    Ok(bytes)
}

/// Replaces a file atomically and keeps its permissions; a new file is private.
fn write(path: &Path, bytes: &[u8]) -> CommandResult {
    let failed = |error: std::io::Error| {
        CommandError::new(format!("cannot write {}: {error}", path.display()))
    };
    if path == Path::new("-") {
        return match std::io::stdout().write_all(bytes) {
            // The reader closed the pipe early (`| head`).
            Err(error) if error.kind() == std::io::ErrorKind::BrokenPipe => Ok(()),
            written => written.map_err(failed),
        };
    }
    // Write to the target of a symbolic link and keep the link.
    let path = path.canonicalize().unwrap_or_else(|_| path.to_owned());
    let directory = path.parent().filter(|directory| !directory.as_os_str().is_empty());
    let mut file =
        tempfile::NamedTempFile::new_in(directory.unwrap_or(Path::new("."))).map_err(failed)?;
    file.write_all(bytes).map_err(failed)?;
    if let Ok(metadata) = path.metadata() {
        file.as_file().set_permissions(metadata.permissions()).map_err(failed)?;
    }
    file.persist(&path).map_err(|error| failed(error.error))?;
    Ok(())
}

/// Prints a message if stdout is a terminal, as ansible-vault does.
fn print_status(text: &str) {
    if std::io::stdout().is_terminal() {
        eprintln!("{text}");
    }
}
