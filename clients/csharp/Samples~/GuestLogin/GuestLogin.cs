#nullable enable
// Unity calls the private methods and sets the serialized field.
#pragma warning disable IDE0044, IDE0051, CA1001

using UnityEngine;

namespace Linkstead.Samples
{
    /// <summary>Logs in as a guest, and returns to the same account at each start. Add it to a game object.</summary>
    public sealed class GuestLogin : MonoBehaviour
    {
        [SerializeField]
        private string _gateway = "ws://127.0.0.1:7711";

        private LinksteadClient? _client;

        private async void Start()
        {
#if UNITY_WEBGL && !UNITY_EDITOR
            var storage = LoginStorage.InBrowser("linkstead-login");
#else
            var storage = LoginStorage.InFile(Application.persistentDataPath + "/linkstead-login.txt");
#endif
            _client = new LinksteadClient(new ClientOptions
            {
                Gateways = { _gateway },
                Credential = LoginCredential.Guest,
                Storage = storage,
            });
            _client.Faulted += Debug.LogException;
            try
            {
                await _client.ConnectAsync();
                Debug.Log($"logged in as {_client.Account}");
            }
            catch (LinksteadException error) when (error.Kind != ErrorKind.Closed)
            {
                Debug.LogException(error);
            }
            catch (LinksteadException)
            {
                // The object was destroyed before the login.
            }
        }

        private void Update() => _client?.Poll();

        private void OnApplicationPause(bool isPaused)
        {
            if (!isPaused) _client?.EndPause();
        }

        private void OnDestroy() => _client?.Dispose();
    }
}
